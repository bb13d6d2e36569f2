# A guest with one TCP connection, a boot sector for an RTL8139 at net0. It has every IPv4 address that ends in .100.
#
# It returns each segment with the addresses and ports swapped, which leaves the checksums valid. The client sees a
# simultaneous open, and then an echo server. Only the connection of the last SYN is served, so it ends with a reboot.

        .code16
        .set PORTS, 0xe200              # where the NIC's registers are placed
        .set STATUS, 0x10               # four transmit descriptors, used in turn
        .set ADDRESS, 0x20
        .set RING_START, 0x30
        .set COMMAND, 0x37
        .set RING_READ, 0x38
        .set RECEIVING, 0x44
        .set RING, 0x8000               # 8 KiB, and room for a frame that runs past the end
        .set PCI_NET0, 0x80000000 + (0x12 << 11)

        ljmp $0, $start
start:  xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        cld
        sti
        mov $PCI_NET0 + 0x10, %eax
        mov $PORTS, %ebx
        call configure
        mov $PCI_NET0 + 4, %eax
        mov $5, %ebx                    # I/O and bus mastering
        call configure
        mov $PORTS + COMMAND, %dx       # DH stays from here on
        mov $0x10, %al                  # reset
        out %al, %dx
        mov $RING_START, %dl
        mov $RING, %eax
        out %eax, %dx
        mov $RECEIVING, %dl
        mov $0x8a, %eax                 # own address and broadcasts; a frame is never split
        out %eax, %dx
        mov $COMMAND, %dl
        mov $0x0c, %al                  # receive and transmit
        out %al, %dx
        xor %bp, %bp                    # the offset of the next frame in the ring

idle:   hlt                             # until the timer's next tick
poll:   mov $COMMAND, %dl
        in %dx, %al
        test $1, %al                    # the ring is empty
        jnz idle
        lea RING + 4(%bp), %bx          # the frame, after its status and length
        call answer
        add -2(%bx), %bp
        add $7, %bp
        and $0x1ffc, %bp
        lea -16(%bp), %ax
        mov $RING_READ, %dl
        out %ax, %dx
        jmp poll

# BX: a frame, which is turned into its reply.
answer: cmpw $0x0608, 12(%bx)
        je arp
        cmpw $0x0008, 12(%bx)
        jne done
        cmpb $6, 23(%bx)                # TCP
        jne done
        mov 34(%bx), %ax
        testb $2, 47(%bx)               # SYN
        jz 1f
        mov %ax, client
1:      cmp client, %ax
        jne done
        xchg 36(%bx), %ax
        mov %ax, 34(%bx)
        lea 26(%bx), %si
        mov $4, %cx
        call swap
        jmp send

arp:    cmpb $1, 21(%bx)                # a request
        jne done
        cmpb $100, 41(%bx)
        jne done
        incb 21(%bx)
        lea 32(%bx), %di
        call own
        lea 22(%bx), %si
        mov $10, %cx
        call swap

send:   mov %bx, %di
        call own
        mov %bx, %si
        mov $6, %cx
        call swap
        mov turn, %dl
        add $ADDRESS, %dl
        movzwl %bx, %eax
        out %eax, %dx
        sub $ADDRESS - STATUS, %dl
        mov -2(%bx), %ax
        sub $4, %ax                     # without the frame check sequence
        out %eax, %dx
        addb $4, turn
        andb $12, turn
done:   ret

# Exchanges the CX bytes at SI with those that follow them.
swap:   mov %si, %di
        add %cx, %di
1:      mov (%di), %al
        xchg (%si), %al
        stosb
        inc %si
        loop 1b
        ret

# Writes the NIC's MAC address to DI.
own:    mov $0, %dl
1:      insb
        inc %dl
        cmp $6, %dl
        jne 1b
        ret

# Writes EBX to the PCI configuration register EAX.
configure:
        mov $0xcf8, %dx
        out %eax, %dx
        mov $0xcfc, %dx
        mov %ebx, %eax
        out %eax, %dx
        ret

client: .word 0                         # the source port of the last SYN
turn:   .byte 0

        .org 510
        .word 0xaa55
