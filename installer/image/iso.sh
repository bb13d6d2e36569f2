#!/usr/bin/env bash
# Writes the hybrid image. Run as root, in an empty directory.
#   iso.sh TREE SYSTEM_DIRECTORY KERNEL_OPTIONS OUTPUT
set -euo pipefail
base=$1 system=$2 options=$3 output=$4
here=$(dirname "$(readlink -f "$0")")
# Unique, so that a boot never combines the files of two images.
label=QUIRE_$(od -An -N4 -tx4 /dev/urandom | tr -d ' ' | tr a-f A-F)
mkdir -p iso/{.disk,boot/grub,EFI/BOOT,quire}

# --- the installer, as layers over the system and its initramfs ---------------------------------------------------

install -D -m 644 -t layer/usr/lib/quire/app/installer "$here"/../*.py
install -D -m 755 -t layer/usr/lib/quire/app/installer/image "$here/print-lease"
install -D -m 644 -t layer/etc/systemd/system "$here/quire-installer.service"
install -D -m 644 "$here/mount-root" initrd/scripts/installer
# Activating an existing array or volume group would write to its disks.
for rule in 64-md-raid-assembly 69-lvm; do
  [[ -e $base/usr/lib/udev/rules.d/$rule.rules ]] || { echo "Debian has renamed $rule.rules." >&2; exit 1; }
  for tree in layer initrd; do install -D -m 644 /dev/null $tree/etc/udev/rules.d/$rule.rules; done
done
mksquashfs layer iso/quire/installer.squashfs -quiet -no-progress -all-root
(cd initrd && find . | cpio --quiet --create --format=newc) >iso/quire/installer.cpio

# --- boot loaders -------------------------------------------------------------------------------------------------

menu=$(<"$here/grub.cfg")
menu=${menu//@LABEL@/$label}
printf '%s\n' "${menu//@OPTIONS@/"$options"}" >iso/boot/grub/grub.cfg
echo 'Quire installer' >iso/.disk/info # Debian's signed GRUB finds its medium by this file
chroot "$base" grub-mkimage --format=i386-pc-eltorito --prefix=/boot/grub \
  biosdisk iso9660 normal linux search serial terminal test echo >iso/boot/grub/bios.img
cp "$base/usr/lib/shim/shimx64.efi.signed" iso/EFI/BOOT/BOOTX64.EFI
cp "$base/usr/lib/shim/mmx64.efi.signed" iso/EFI/BOOT/mmx64.efi
cp "$base/usr/lib/grub/x86_64-efi-signed/gcdx64.efi.signed" iso/EFI/BOOT/grubx64.efi
mkfs.vfat -C efi.img 8192 >/dev/null
mcopy -s -i efi.img iso/EFI ::

files=()
for name in vmlinuz initrd.img system.squashfs system.md5; do files+=("quire/$name=$system/$name"); done
xorriso -report_about WARNING -as mkisofs -r -V "$label" -o "$output" \
  --grub2-mbr "$base/usr/lib/grub/i386-pc/boot_hybrid.img" -partition_offset 16 -append_partition 2 0xef efi.img \
  -c boot/catalog -b boot/grub/bios.img -no-emul-boot -boot-load-size 4 -boot-info-table --grub2-boot-info \
  -eltorito-alt-boot -e --interval:appended_partition_2:all:: -no-emul-boot -graft-points iso "${files[@]}"
