# A guest that sends broadcast frames, a boot sector. About twice a second, each RTL8139 at net0 or net1 sends one
# untagged frame of type 0x88b5 and one of type 0x88b6 that the guest itself has tagged with VLAN 60.

        .code16
        .set NET0, 0x12                 # PCI slots
        .set NET1, 0x13
        .set STATUS, 0x10               # registers; four descriptors are used in turn
        .set ADDRESS, 0x20
        .set COMMAND, 0x37

        ljmp $0, $start
start:  xor %ax, %ax
        mov %ax, %ds
        cld
        sti
        mov %ax, %es
again:  mov $NET0, %bl
        call beacon
        mov $NET1, %bl
        call beacon
        mov $9, %cx
1:      hlt                             # until the timer's next tick
        loop 1b
        jmp again

# BL: the slot. A hotplugged NIC has no I/O ports yet, so they are assigned each time. An empty slot ignores all this.
beacon: mov %bl, %bh
        add $0xd0, %bh                  # the ports begin at BH * 256
        mov $0x10, %al
        call select
        xor %eax, %eax
        mov %bh, %ah
        out %eax, %dx
        mov $4, %al
        call select
        mov $5, %ax                     # I/O and bus mastering
        out %ax, %dx
        mov %bh, %dh
        mov $COMMAND, %dl
        mov $0x10, %al                  # reset, which also returns to the first descriptor
        out %al, %dx
        mov $4, %al                     # enable the transmitter
        out %al, %dx
        mov $plain, %esi
        mov $0, %cl
        call send
        mov $tagged, %esi
        mov $4, %cl

# ESI: the frame. CL: the descriptor's offset.
send:   lea 6(%si), %di
        mov $0, %dl
1:      insb                            # the NIC's MAC address
        inc %dl
        cmp $6, %dl
        jne 1b
        mov $ADDRESS, %dl
        add %cl, %dl
        mov %esi, %eax
        out %eax, %dx
        sub $ADDRESS - STATUS, %dl
        mov $64, %eax
        out %eax, %dx
        ret

# AL: a register of the slot's PCI configuration. Returns the data port in DX.
select: movzbl %al, %eax
        mov %bl, %ah
        shl $3, %ah
        or $0x80000000, %eax
        mov $0xcf8, %dx
        out %eax, %dx
        mov $0xcfc, %dx
        ret

        .balign 4
plain:  .fill 12, 1, 0xff
        .byte 0x88, 0xb5
        .fill 50
tagged: .fill 12, 1, 0xff
        .byte 0x81, 0x00, 0, 60, 0x88, 0xb6
        .fill 46

        .org 510
        .word 0xaa55
