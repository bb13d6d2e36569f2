# The acceptance test's guest, a boot sector. `cluster/acceptance/guest.py` has the assembled code.
#
# It reads eight hex digits and a command from the first serial port. "!" writes the pattern of that number to the disk,
# and "?" does not. Both then read the disk and reply with "=", four numbers and ";": the received number, the last one
# written since the boot, the disk's checksum, and the count of I/O errors.

        .code16
        .set SERIAL, 0x3f8
        .set STATUS, SERIAL + 5
        .set BUFFER, 0x8000
        .set WORDS, 8192                # of 32 bits, in each block
        .set STRIDE, 512                # sectors from one block to the next
        .set BLOCKS, 8
        .set READ, 0x4200
        .set WRITE, 0x4300

        ljmp $0, $start
start:  xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        mov %ax, %ss
        mov $0x7c00, %sp
        mov %dl, drive
        cld
        sti

listen: mov $STATUS, %dx
        in %dx, %al
        test $1, %al
        jnz input
        hlt                             # until the timer's next tick
        jmp listen
input:  mov $SERIAL, %dx
        in %dx, %al
        cmp $'!', %al
        je write
        cmp $'?', %al
        je read
        sub $'0', %al
        cmp $9, %al
        jbe digit
        sub $('a' - '0' - 10), %al
digit:  and $15, %al
        shll $4, number
        or %al, number
        jmp listen

write:  mov number, %eax
        mov %eax, written
        movw $STRIDE, sector
1:      mov $BUFFER, %di
        mov $WORDS, %cx
2:      imul $1664525, %eax
        add $1013904223, %eax
        stosl
        loop 2b
        push %eax
        mov $WRITE, %ax
        call disk
        pop %eax
        jbe 1b

read:   movl $0, sum
        movw $STRIDE, sector
1:      mov $READ, %ax
        call disk
        pushf
        mov $BUFFER, %si
        mov $WORDS, %cx
        mov sum, %ebx
2:      lodsl
        imul $33, %ebx
        add %eax, %ebx
        loop 2b
        mov %ebx, sum
        popf
        jbe 1b

        mov $'=', %al
        call put
        mov $number, %si
1:      lodsl
        mov %eax, %ebx
        mov $8, %cx
2:      rol $4, %ebx
        mov %bl, %al
        and $15, %al
        add $'0', %al
        cmp $'9', %al
        jbe 3f
        add $('a' - '0' - 10), %al
3:      call put
        loop 2b
        cmp $end, %si
        jb 1b
        mov $';', %al
        call put
        jmp listen

# Transfers one block. Returns "below or equal" if another one follows.
disk:   movw $WORDS / 128, count
        mov $packet, %si
        mov drive, %dl
        int $0x13
        adcl $0, errors
        addw $STRIDE, sector
        cmpw $STRIDE * BLOCKS, sector
        ret

put:    push %ax
        mov $STATUS, %dx
1:      in %dx, %al
        test $0x20, %al
        jz 1b
        pop %ax
        mov $SERIAL, %dx
        out %al, %dx
        ret

packet: .word 16
count:  .word 0
        .word BUFFER, 0
sector: .quad 0
number: .long 0
written: .long 0
sum:    .long 0
errors: .long 0
end:
drive:  .byte 0

        .org 510
        .word 0xaa55
