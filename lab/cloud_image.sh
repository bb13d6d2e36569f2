#!/usr/bin/env bash
# Builds a small Debian cloud image that boots with BIOS and with UEFI Secure Boot. Run as root, in an empty directory.
#   cloud_image.sh OUTPUT.qcow2.xz
set -euo pipefail
output=$1

# The kernel and the boot loaders are only unpacked: installing them would build an initramfs and probe for disks.
# shellcheck disable=SC2016
mmdebstrap --quiet --variant=essential --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
  --include=systemd-sysv,udev,kmod,ifupdown,netbase,cloud-init,qemu-guest-agent,openssh-server,sudo \
  --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Retries "3"' --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
  --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/i18n/*' \
  --dpkgopt='path-exclude=/usr/lib/*/gconv/*' --dpkgopt='path-exclude=/lib/udev/hwdb.d/*' \
  --customize-hook='export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG
    kernel=$(apt-cache depends linux-image-cloud-amd64 | sed -n "s/.*Depends: //p" | head -n 1)
    apt-get -qq -o APT::Sandbox::User=root download "$kernel" shim-signed grub-efi-amd64-signed grub-pc-bin' \
  bookworm root
for package in ./*.deb; do dpkg-deb --extract "$package" boot; done
kernel=$(ls boot/lib/modules)

# Only the modules that the guest needs, all loaded by an initramfs that is little more than BusyBox.
mkdir -p initrd/{dev,root,modules} root/lib/modules
mv "boot/lib/modules/$kernel" root/lib/modules/
chroot root depmod "$kernel"
chroot root modprobe --set-version "$kernel" --show-depends --all virtio_pci virtio_scsi virtio_net virtio_console \
  virtio_balloon sd_mod sr_mod isofs virtiofs efivarfs button evdev |
  awk '$1 == "insmod" && !seen[$2]++ { print $2 }' >modules
number=10
while read -r module; do cp "root$module" "initrd/modules/$((number++)).ko"; done <modules
rm -r "root/lib/modules/$kernel"
cp "$(command -v busybox)" initrd/
cat >initrd/init <<'END'
#!/busybox sh
/busybox mount -t devtmpfs dev /dev
for module in /modules/*; do /busybox insmod $module; done
until [ -b /dev/sda2 ]; do /busybox sleep 0.1; done
/busybox mount -t ext4 /dev/sda2 /root && echo root file system mounted
exec /busybox switch_root /root /sbin/init
END
chmod 755 initrd/init

# Under emulation every process costs about a second, so whatever a test does not need is turned off.
echo '/dev/sda2 / ext4 defaults 0 0' >root/etc/fstab
: >root/etc/machine-id
rm -f root/etc/ssh/ssh_host_* root/etc/{hostname,resolv.conf} root/etc/update-motd.d/*
cat >root/etc/cloud/cloud.cfg.d/90-lab.cfg <<'END'
datasource_list: [NoCloud, None]
cloud_init_modules: [set_hostname, update_etc_hosts, users-groups, ssh]
ssh_genkeytypes: [ed25519]
END
chroot root systemctl --quiet mask {cloud-config,cloud-final,e2scrub_reap,ldconfig,getty-static}.service getty.target \
  systemd-{journal-catalog-update,update-utmp,update-utmp-runlevel,journal-flush,pstore,binfmt,sysusers}.service \
  systemd-{random-seed,modules-load,pcrphase,pcrphase-sysinit}.service timers.target \
  {dev-hugepages,dev-mqueue,sys-kernel-debug,sys-kernel-tracing,sys-kernel-config,sys-fs-fuse-connections}.mount \
  modprobe@.service
find root/lib/udev/rules.d -type f ! -name '50-udev-default.rules' ! -name '60-persistent-storage.rules' \
  ! -name '*qemu-guest-agent*' ! -name '99-systemd.rules' -delete

mkdir -p esp/EFI/{BOOT,debian}
cp boot/usr/lib/shim/shimx64.efi.signed esp/EFI/BOOT/BOOTX64.EFI
cp boot/usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed esp/EFI/BOOT/grubx64.efi
cp "boot/boot/vmlinuz-$kernel" esp/vmlinuz
(cd initrd && find . | busybox cpio -o -H newc 2>/dev/null) >esp/initrd.img
cat >esp/EFI/debian/grub.cfg <<'END'
linux /vmlinuz console=ttyS0 quiet net.ifnames=0 mitigations=off cryptomgr.notests init_on_alloc=0 no_timer_check
initrd /initrd.img
boot
END

# In MiB: GRUB for BIOS up to 1, the EFI system partition up to 33, the root file system up to 512.
truncate --size 512M disk.raw
printf 'start=1MiB, size=32MiB, type=ef, bootable\nstart=33MiB, type=83\n' | sfdisk --quiet disk.raw
mformat -i disk.raw@@1M -T $((32 * 2048)) -h 64 -s 32 ::
mcopy -i disk.raw@@1M -s esp/* ::
mke2fs -q -F -t ext4 -E offset=$((33 << 20)),nodiscard -d root disk.raw 479M
grub=boot/usr/lib/grub/i386-pc
grub-mkimage --directory $grub --format i386-pc --prefix '(hd0,msdos1)/EFI/debian' --output core.img \
  biosdisk part_msdos fat normal linux
dd if=$grub/boot.img of=disk.raw bs=440 count=1 conv=notrunc status=none
dd if=core.img of=disk.raw bs=512 seek=1 conv=notrunc status=none

qemu-img convert -f raw -O qcow2 disk.raw disk.qcow2
xz -0 --threads=0 --stdout disk.qcow2 >"$output"
