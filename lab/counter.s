# A guest under write load, a boot sector: 18 times a second it writes the next number to the sector of that number, and
# then says "count=<it>;" at its first serial port. At a key it reads all back, and says "lost=<how many differ>;".
# Numbers are four hexadecimal digits. Started anew, it goes on after the last number that its disk has.

        .code16
        .set SERIAL, 0x3f8
        .set STATUS, SERIAL + 5
        .set BUFFER, 0x8000
        .set TIMER_VECTOR, 8 * 4
        .set READ, 0x4200
        .set WRITE, 0x4300

        ljmp $0, $start
start:  xor %ax, %ax
        mov %ax, %ds
        mov %dl, drive
        movl $tick, TIMER_VECTOR
        sti
        xor %bx, %bx
find:   inc %bx
        call holds
        je find

count:  mov %bx, BUFFER
        mov $WRITE, %ax
        call disk
        mov $counted, %si
        call say
        hlt                             # until the timer's next tick
        mov $STATUS, %dx
        in %dx, %al
        test $1, %al
        jz next
        mov $SERIAL, %dx
        in %dx, %al
        push %bx
        xor %di, %di
check:  call holds
        je same
        inc %di
same:   dec %bx
        jnz check
        mov %di, %bx
        mov $lost, %si
        call say
        pop %bx
next:   inc %bx
        jnz count
end:    hlt
        jmp end

# An emulated host can deliver an interrupt twice, and the handler of the BIOS is not re-entrant.
tick:   push %ax
        mov $0x20, %al                  # end of interrupt
        out %al, $0x20
        pop %ax
        iret

holds:  mov $READ, %ax
        call disk
        cmp BUFFER, %bx
        ret

disk:   mov %bx, sector
        movw $1, sectors
        mov $packet, %si
        mov drive, %dl
        int $0x13
        ret

say:    call print
        mov $4, %cx
digit:  rol $4, %bx
        mov %bx, %si
        and $15, %si
        mov digits(%si), %al
        call put
        loop digit
        mov $after, %si
print:  lodsb
        test %al, %al
        jz done
        call put
        jmp print

put:    push %ax
        mov $STATUS, %dx
room:   in %dx, %al
        test $0x20, %al
        jz room
        pop %ax
        mov $SERIAL, %dx
        out %al, %dx
done:   ret

packet: .word 16
sectors: .word 1, BUFFER, 0
sector: .quad 0
drive:  .byte 0
digits: .ascii "0123456789abcdef"
counted: .asciz "count="
lost:   .asciz "lost="
after:  .asciz ";\r\n"

        .org 510
        .word 0xaa55
