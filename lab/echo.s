# A guest that answers pings, a boot sector. It needs an RTL8139 at net0, and takes every frame to its MAC address for
# an ICMP echo request over IPv4. It does not answer ARP.

        .code16
        .set NET0, 0x12                 # PCI slot
        .set STATUS, 0x10               # registers; four transmit descriptors are used in turn
        .set ADDRESS, 0x20
        .set RING_START, 0x30
        .set COMMAND, 0x37
        .set READ_AT, 0x38
        .set MASK, 0x3c
        .set PENDING, 0x3e
        .set RECEIVE, 0x44
        .set RING, 0x8000
        .set RING_SIZE, 0x2000
        .set PORTS, 0xd0                # times 256

        ljmp $0, $start
start:  cli
        xor %ax, %ax
        mov %ax, %ds
        mov $0x10, %al
        call select
        mov $PORTS << 8, %eax
        out %eax, %dx
        mov $4, %al
        call select
        mov $5, %ax                     # I/O and bus mastering
        out %ax, %dx
        mov $0x3c, %al
        call select
        in %dx, %al                     # the interrupt line, on the second controller
        movzbw %al, %bx
        add $0x70 - 8, %bx
        shl $2, %bx
        movl $wake, (%bx)
        lea -8(%eax), %cx
        in $0xa1, %al
        btr %cx, %ax
        out %al, $0xa1

        mov $PORTS << 8 | RING_START, %dx
        mov $RING, %eax
        out %eax, %dx
        mov $COMMAND, %dl
        mov $0x0c, %al                  # receive and transmit
        out %al, %dx
        mov $RECEIVE, %dl
        mov $0x82, %eax                 # only its own address; a frame may run past the ring's end
        out %eax, %dx
        mov $MASK, %dl
        mov $1, %ax
        out %ax, %dx
        xor %bx, %bx                    # the offset in the ring
        xor %cx, %cx                    # the descriptor's offset

idle:   sti
        hlt
        cli
next:   mov $COMMAND, %dl
        in %dx, %al
        test $1, %al                    # empty
        jnz idle
        lea RING + 4(%bx), %si          # after the status and the length
        mov (%si), %eax                 # swap the MAC addresses
        xchg %eax, 6(%si)
        mov %eax, (%si)
        mov 4(%si), %ax
        xchg %ax, 10(%si)
        mov %ax, 4(%si)
        mov 26(%si), %eax               # swap the IP addresses
        xchg %eax, 30(%si)
        mov %eax, 26(%si)
        movb $0, 34(%si)                # echo reply, and its checksum
        addw $8, 36(%si)
        adcw $0, 36(%si)
        mov $ADDRESS, %dl
        add %cl, %dl
        movzwl %si, %eax
        out %eax, %dx
        sub $ADDRESS - STATUS, %dl
        mov -2(%si), %ax
        sub $4, %ax                     # without the CRC
        out %eax, %dx
        add $4, %cl
        and $12, %cl
        add -2(%si), %bx
        add $7, %bx
        and $RING_SIZE - 4, %bx
        lea -16(%bx), %ax
        mov $READ_AT, %dl
        out %ax, %dx
        jmp next

wake:   pusha
        mov $PORTS << 8 | PENDING, %dx
        mov $0xffff, %ax
        out %ax, %dx
        mov $0x20, %al                  # end of interrupt
        out %al, $0xa0
        out %al, $0x20
        popa
        iret

# AL: a register of the NIC's PCI configuration. Returns the data port in DX.
select: movzbl %al, %eax
        or $0x80000000 | NET0 << 11, %eax
        mov $0xcf8, %dx
        out %eax, %dx
        mov $0xcfc, %dx
        ret

        .org 510
        .word 0xaa55
