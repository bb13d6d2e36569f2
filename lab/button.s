# A boot sector that obeys the ACPI power button: it needs three seconds to shut down, and then powers off.
# The first two bytes of its disk's second sector count its starts and its clean shutdowns.
# Once a second it prints "count=<seconds since its start, four hexadecimal digits>;" on its first serial port.

        .code16
        .set SERIAL, 0x3f8
        .set STARTS, 0x8000             # the second sector, in memory
        .set SHUTDOWNS, STARTS + 1
        .set READ, 0x0201
        .set WRITE, 0x0301
        .set PM_STATUS, 0x600           # where SeaBIOS puts the ACPI registers
        .set PM_ENABLE, PM_STATUS + 2
        .set PM_CONTROL, PM_STATUS + 4
        .set BUTTON, 0x100
        .set POWER_OFF, 0x2000
        .set TICKS, 18                  # of the timer, in a second

        ljmp $0, $start
start:  xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        mov %dl, drive
        sti
        mov $PM_ENABLE, %dx
        mov $BUTTON, %ax
        out %ax, %dx
        mov $READ, %ax
        call disk
        incb STARTS
        mov $WRITE, %ax
        call disk
        xor %bx, %bx

count:  inc %bx
        mov $before, %si
        call print
        mov $4, %cx
digit:  rol $4, %bx
        mov %bx, %si
        and $15, %si
        mov digits(%si), %al
        call put
        loop digit
        mov $after, %si
        call print
        mov $TICKS, %cx
        call wait
        mov $PM_STATUS, %dx
        in %dx, %ax
        test $BUTTON, %ax
        jz count

        mov $3 * TICKS, %cx
        call wait
        incb SHUTDOWNS
        mov $WRITE, %ax
        call disk
        mov $PM_CONTROL, %dx
        mov $POWER_OFF, %ax
        out %ax, %dx
off:    hlt
        jmp off

wait:   hlt
        loop wait
        ret

disk:   mov $STARTS, %bx
        mov $2, %cx
        movzbw drive, %dx
        int $0x13
        ret

print:  lodsb
        test %al, %al
        jz done
        call put
        jmp print

put:    push %ax
        mov $SERIAL + 5, %dx
room:   in %dx, %al
        test $0x20, %al
        jz room
        pop %ax
        mov $SERIAL, %dx
        out %al, %dx
done:   ret

drive:  .byte 0
digits: .ascii "0123456789abcdef"
before: .asciz "count="
after:  .asciz ";\r\n"

        .org 510
        .word 0xaa55
