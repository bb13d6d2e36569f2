#!/usr/bin/env bash
# Downloads Ceph's servers for a file tree of tree.sh. Run as root, in an empty directory.
#   ceph.sh TREE
# Leaves an apt repository with the packages that the tree lacks. They are uncompressed, to save an emulated host time.
set -euo pipefail
tree=$1

mkdir root upper work
mount -t overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" overlay root
mount --bind /dev root/dev
cp --remove-destination /etc/resolv.conf /etc/hosts root/etc/
mkdir -p root/root/packages/partial
chroot root apt-get -qq update
chroot root apt-get -qq -y --no-install-recommends --download-only -o Dir::Cache::archives=/root/packages \
  install ceph-{mon,mgr,osd,mds} '?exact-name(ceph-volume)' cryptsetup-bin
for package in root/root/packages/*.deb; do
  dpkg-deb --raw-extract "$package" unpacked
  dpkg-deb -Znone --build unpacked . >/dev/null
  rm -r unpacked
done
umount --recursive root
rm -r root upper work
dpkg-scanpackages . >Packages
