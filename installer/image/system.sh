#!/usr/bin/env bash
# Adds Quire to the tree from base.sh, which stays unchanged. Run as root, in an empty directory and a private mount
# namespace.
#   system.sh TREE COMPILED_STORE ZSTD_LEVEL PACKAGE...
# Leaves the system that the installer copies to disk, and its kernel and initramfs.
set -euo pipefail
base=$1 compiled=$2 level=$3
shift 3
inside() { env -i PATH=/usr/sbin:/usr/bin LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive chroot root "$@"; }

mkdir root upper work
mount -t overlay overlay -o "lowerdir=$base,upperdir=upper,workdir=work" root
mount -t proc proc root/proc
mount -t tmpfs tmpfs root/tmp
cp "$@" root/tmp/
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin root/usr/sbin/policy-rc.d
inside dpkg --install --recursive /tmp
[[ -e root/usr/lib/systemd/system/quire-first-boot.service ]] ||
  { echo 'The quire package is older than this checkout. Run script/build-deb again.' >&2; exit 1; }

mkdir -p root/usr/lib/quire/app/.compiled
cp -r "$compiled"/* root/usr/lib/quire/app/.compiled/
inside /usr/lib/quire/bin/python -B -c 'from cluster import compiled; raise SystemExit(not compiled.use())' ||
  { echo "The compiled store does not match the image's Python. Delete the --cache directory." >&2; exit 1; }

# LXC's NAT bridge would claim 10.0.3.0/24, which may be part of the site's network, and turn on forwarding.
inside systemctl --quiet mask lxc-net.service

# GRUB cannot create firmware boot entries for a mirrored EFI partition, so the installer creates them.
inside debconf-set-selections <<END
grub-efi-amd64 grub2/update_nvram boolean false
grub-efi-amd64 grub2/force_efi_extra_removable boolean true
END

# --- remove the build host's settings, and everything that must differ between installations ----------------------

rm -rf root/etc/{apt/apt.conf.d,dpkg/dpkg.cfg.d}/*mmdebstrap root/etc/apt/sources.list root/usr/sbin/policy-rc.d \
  root/etc/{hostid,mailname,resolv.conf,ssh/ssh_host_*,iscsi/initiatorname.iscsi,nvme/host{nqn,id}} \
  root/etc/console-setup/cached_* root/etc/lvm/{archive,backup} root/run/* \
  root/var/lib/{dbus/machine-id,systemd/{random-seed,credential.secret},quire}
find root/var/log -type f -exec truncate --size=0 {} +
: >root/etc/machine-id
echo localhost >root/etc/hostname
echo LANG=C.UTF-8 >root/etc/locale.conf
cat >root/etc/apt/sources.list.d/debian.sources <<END
Types: deb
URIs: http://deb.debian.org/debian
Suites: trixie trixie-updates
Components: main contrib non-free-firmware
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg

Types: deb
URIs: http://security.debian.org/debian-security
Suites: trixie-security
Components: main contrib non-free-firmware
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
END
if grep -rl 'PRIVATE KEY-----' root/{etc,root,var/lib} >&2; then
  echo 'A package created these private keys, which all installations would share. Remove them in system.sh.' >&2
  exit 1
fi

# --- one initramfs for the image and for every installation -------------------------------------------------------

rm root/usr/sbin/update-initramfs
inside dpkg-divert --quiet --local --rename --remove /usr/sbin/update-initramfs
echo RESUME=none >root/etc/initramfs-tools/conf.d/resume
install /dev/stdin root/etc/initramfs-tools/hooks/image <<'END'
#!/bin/sh
[ "$1" != prereqs ] || exit 0
. /usr/share/initramfs-tools/hook-functions
manual_add_modules isofs loop squashfs overlay
manual_add_modules efivarfs # mdadm's boot script mounts it, but its hook adds it only on a host with UEFI
END
# By default, only the build host's processor would get its microcode, and only its root file system a checker.
cat >root/etc/initramfs-tools/conf.d/image <<END
export IUCODE_TOOL_INITRAMFS=early IUCODE_TOOL_SCANCPUS=no AMD64UCODE_INITRAMFS=early FSTYPE=ext4,xfs
END
kernel=$(ls root/usr/lib/modules)
mount --bind root/usr/bin/false root/usr/share/mdadm/mkconf # it would add the build host's arrays
inside update-initramfs -c -k "$kernel"
rm root/etc/initramfs-tools/{hooks,conf.d}/image
cp "root/boot/vmlinuz-$kernel" vmlinuz
cp "root/boot/initrd.img-$kernel" initrd.img

umount root/proc root/tmp root/usr/share/mdadm/mkconf
mksquashfs root system.squashfs -quiet -no-progress -comp zstd -Xcompression-level "$level" -b 256K -mem 1G
md5sum system.squashfs >system.md5
umount root
rm -r root upper work
