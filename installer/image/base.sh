#!/usr/bin/env bash
# Builds Debian 13 with everything that a node needs, except Quire. Run as root, in an empty directory.
#   base.sh DEPENDENCIES
# Leaves the file tree `root`.
set -euo pipefail
export dependencies=$1

packages=(
  linux-image-amd64 initramfs-tools busybox zstd intel-microcode amd64-microcode
  firmware-{linux-free,misc-nonfree,amd-graphics,intel-graphics}
  firmware-{bnx2,bnx2x,cavium,intel-misc,myricom,netronome,netxen,qlogic,realtek}
  grub-efi-amd64 grub-efi-amd64-signed grub-pc-bin shim-signed efibootmgr mokutil
  lvm2 thin-provisioning-tools mdadm dosfstools e2fsprogs xfsprogs fdisk squashfs-tools mtools
  ifupdown bridge-utils ethtool openssh-server dbus libpam-systemd systemd-timesyncd tzdata-legacy
  age console-setup kbd bash-completion ca-certificates curl man-db pciutils
)
# system.sh builds the initramfs once, instead of once for each package that contributes to it.
# shellcheck disable=SC2016
mmdebstrap --variant=important --architectures=amd64 --components=main,contrib,non-free-firmware \
  --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr --include="${packages[*]}" \
  --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Retries "3"' --dpkgopt=force-unsafe-io \
  --essential-hook='chroot "$1" dpkg-divert --quiet --local --no-rename /usr/sbin/update-initramfs' \
  --essential-hook='ln -s /usr/bin/true "$1/usr/sbin/update-initramfs"' \
  --essential-hook='mkdir "$1/etc/mdadm"; printf "HOMEHOST <system>\nMAILADDR root\n" >"$1/etc/mdadm/mdadm.conf"' \
  --customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq -y -o DPkg::Chroot-Directory="$1" satisfy "$dependencies"' \
  trixie root
