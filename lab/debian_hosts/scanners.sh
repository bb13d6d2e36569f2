#!/usr/bin/env bash
# Installs programs that scan disks, at full speed. Run as root, in an empty directory.
#   scanners.sh TREE
# Leaves their files in `usr`, without any service enabled.
set -euo pipefail
tree=$1

mkdir root upper work
mount -t overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" overlay root
mount --bind /dev root/dev
cp --remove-destination /etc/resolv.conf /etc/hosts root/etc/
mkdir -p root/root/packages/partial
chroot root apt-get -qq update
chroot root apt-get -qq -y --no-install-recommends --download-only -o Dir::Cache::archives=/root/packages \
  install mdadm btrfs-progs bcache-tools multipath-tools
for package in root/root/packages/*.deb; do dpkg-deb --extract "$package" unpacked; done
mkdir -p usr
for part in unpacked/usr/. unpacked/{bin,sbin,lib}; do [[ ! -e $part ]] || cp -a "$part" usr/; done
rm -rf usr/share/{doc,man}
umount --recursive root
rm -r root upper work unpacked
