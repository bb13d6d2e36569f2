#!/usr/bin/env bash
# Builds a Debian server with everything that Quire depends on, but without Quire. Run as root, in an empty directory.
#   tree.sh SUITE DEPENDENCIES
# Leaves the file tree `root`.
set -euo pipefail
suite=$1
export dependencies=$2

unused=('/usr/share/doc/*' '/usr/share/locale/*' '/usr/share/man/*')
for modules in sound drivers/{gpu,media,iio,infiniband,staging,net/wireless,net/ethernet}; do
  unused+=("*/lib/modules/*/kernel/$modules/*")
done
# shellcheck disable=SC2016
mmdebstrap --quiet --variant=important --components=main,contrib --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
  --include=linux-image-amd64,dbus,libpam-systemd,openssh-server,curl,psmisc,nfs-kernel-server \
  --include=network-manager,netplan.io,samba,grub-common \
  --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Retries "3"' --dpkgopt=force-unsafe-io \
  --dpkgopt=force-confold "${unused[@]/#/--dpkgopt=path-exclude=}" \
  --essential-hook='mkdir -p "$1/etc/initramfs-tools"' \
  --essential-hook='echo update_initramfs=no >"$1/etc/initramfs-tools/update-initramfs.conf"' \
  --essential-hook='chroot "$1" dpkg-divert --quiet --no-rename --divert /usr/share/initramfs-hook /etc/kernel/postinst.d/initramfs-tools' \
  --customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq -y -o DPkg::Chroot-Directory="$1" satisfy "$dependencies"' \
  "$suite" root
