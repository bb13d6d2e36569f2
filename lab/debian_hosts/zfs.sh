#!/usr/bin/env bash
# Builds OpenZFS for the kernel of a file tree of tree.sh. Run as root, in an empty directory.
#   zfs.sh TREE
# Leaves zfs.tar, which is unpacked at a host's root: the modules, and the packages of the tools in /root/zfs.
set -euo pipefail
tree=$1
kernel=$(ls "$tree/lib/modules")

mkdir root upper work
mount -t overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" overlay root
mount -t proc proc root/proc
mount --bind /dev root/dev
cp --remove-destination /etc/resolv.conf /etc/hosts root/etc/
install -m 755 /dev/stdin root/usr/sbin/policy-rc.d <<<$'#!/bin/sh\nexit 101'
apt() { DEBIAN_FRONTEND=noninteractive chroot root apt-get -qq -y --no-install-recommends "$@"; }

apt update
mkdir -p root/root/zfs/partial
apt --download-only -o Dir::Cache::archives=/root/zfs install zfsutils-linux
apt install "linux-headers-$kernel" zfs-dkms
chroot root dkms autoinstall -k "$kernel"
chroot root modinfo -k "$kernel" zfs >/dev/null
(cd root && tar -cf ../zfs.tar root/zfs/*.deb "usr/lib/modules/$kernel"/{updates,modules.*})
umount --recursive root
rm -r root upper work
