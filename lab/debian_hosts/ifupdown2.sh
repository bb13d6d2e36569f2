#!/usr/bin/env bash
# Downloads ifupdown2 and its DHCP client for a file tree of tree.sh. Run as root, in an empty directory.
#   ifupdown2.sh TREE
# Leaves the packages that the tree lacks.
set -euo pipefail
tree=$1

mkdir root upper work
mount -t overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" overlay root
mount --bind /dev root/dev
cp --remove-destination /etc/resolv.conf /etc/hosts root/etc/
mkdir -p root/root/packages/partial
chroot root apt-get -qq update
chroot root apt-get -qq -y --no-install-recommends --download-only -o Dir::Cache::archives=/root/packages \
  install ifupdown2 isc-dhcp-client
cp root/root/packages/*.deb .
umount --recursive root
rm -r root upper work
