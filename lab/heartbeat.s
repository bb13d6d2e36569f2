# A boot sector that detects a second writer on its disk. Sector 1 holds three 16-bit words: boots, heartbeats and
# conflicts. Once a second it reads the sector, counts a conflict if that is not what it wrote last, and writes again.

        .code16
        .set BOOTS, 0x8000
        .set BEATS, BOOTS + 2
        .set CONFLICTS, BOOTS + 4
        .set READ, 0x4200
        .set WRITE, 0x4300

        ljmp $0, $start
start:  xor %ax, %ax
        mov %ax, %ds
        mov %dl, drive
        sti
        mov $READ, %ax
        call disk
        incw BOOTS

beat:   incw BEATS
        mov BOOTS, %eax
        mov %eax, written
        mov $WRITE, %ax
        call disk
        mov $18, %cx
tick:   hlt                             # until the timer's next tick
        loop tick
        mov $READ, %ax
        call disk
        mov written, %eax
        cmp BOOTS, %eax
        je beat
        incw CONFLICTS
        jmp beat

disk:   push %ax                        # retries until it succeeds
        movw $1, sectors
        mov $packet, %si
        mov drive, %dl
        int $0x13
        pop %ax
        jc disk
        ret

packet: .word 16
sectors: .word 1, BOOTS, 0
        .quad 1
written: .long 0
drive:  .byte 0

        .org 510
        .word 0xaa55
