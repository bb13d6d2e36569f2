#!/usr/bin/env bash
# Turns the file tree of tree.sh into a bootable disk. Run as root, in an empty directory.
#   disk.sh TREE CONTAINER_TEMPLATE
# Leaves disk.raw, vmlinuz, initrd.img and the SSH key `key`.
set -euo pipefail
tree=$1 template=$2

mkdir root upper work
mount -t overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" overlay root
cp -r "$(dirname "$0")/overlay/." root/
ssh-keygen -q -t ed25519 -N '' -C '' -f key
install -D -m 600 key.pub root/root/.ssh/authorized_keys
install -D -m 644 "$template" root/var/lib/vz/template/cache/debian-13.tar.zst
echo 'root:host-password' | chroot root chpasswd
echo 'LABEL=root / ext4 defaults 0 0' >root/etc/fstab
: >root/etc/resolv.conf
rm -f root/var/lib/dbus/machine-id root/etc/apt/sources.list
mkdir -p root/var/log/journal root/etc/systemd/system-generators
systemctl --root root --quiet enable lab-{identity,clock}.service lab-ssh.socket
systemctl --root root --quiet disable {nfs-server,smbd,nmbd,samba-ad-dc,smartmontools}.service
systemctl --root root --quiet disable NetworkManager{,-wait-online,-dispatcher}.service
# These cost an emulated host much time and have nothing to do with Quire.
systemctl --root root --quiet mask {apt-daily,apt-daily-upgrade,fstrim,e2scrub_all,logrotate,dpkg-db-backup}.timer \
  {e2scrub_reap,grub-common,cron,getty-static,getty@tty1,serial-getty@ttyS0,nfs-blkmap,ssh,sshd-keygen}.service
ln -s /dev/null root/etc/systemd/system-generators/systemd-ssh-generator
: >root/etc/machine-id

# The initramfs is BusyBox and the modules for the root disk. Debian's own takes as long as the rest of the boot.
kernel=$(ls root/lib/modules)
mkdir -p initrd/{dev,root,modules}
cp "$(command -v busybox)" initrd/
chroot root modprobe --set-version "$kernel" --show-depends --all virtio_pci virtio_blk crc32c_generic ext4 |
  awk '$1 == "insmod" && !seen[$2]++ { print $2 }' >modules
number=10
while read -r module; do
  xz -dcf "root$module" >"initrd/modules/$number.ko"
  number=$((number + 1))
done <modules
cat >initrd/init <<'END'
#!/busybox sh
/busybox mount -t devtmpfs dev /dev
for module in /modules/*; do /busybox insmod $module; done
/busybox mount -t ext4 -o ro /dev/vda /root
exec /busybox switch_root /root /sbin/init
END
chmod 755 initrd/init
(cd initrd && find . | busybox cpio -o -H newc 2>/dev/null) >initrd.img
cp "root/boot/vmlinuz-$kernel" vmlinuz

# The inode tables are written now rather than by the running host.
mke2fs -q -t ext4 -L root -E lazy_itable_init=0,lazy_journal_init=0 -N 400000 -d root disk.raw 24G >/dev/null
umount root
rm -r root upper work initrd modules
