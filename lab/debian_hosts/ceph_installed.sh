#!/usr/bin/env bash
# Installs the packages of ceph.sh at full speed. Run as root, in an empty directory.
#   ceph_installed.sh TREE PACKAGES
# Leaves ceph.tar with the new files, and `status` with the entries for dpkg's database.
set -euo pipefail
tree=$1 packages=$2

mkdir root upper work
mount -t overlay -o "lowerdir=$tree,upperdir=upper,workdir=work" overlay root
mount --bind /dev root/dev
mount --bind "$packages" root/mnt
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin root/usr/sbin/policy-rc.d
DEBIAN_FRONTEND=noninteractive chroot root sh -ec 'dpkg --install /mnt/*.deb; python3 -m compileall -q /usr/share/ceph/mgr'
sed -n 's/^Package: //p' "$packages/Packages" | xargs chroot root dpkg-query --status >status
rm root/usr/sbin/policy-rc.d
umount --recursive root
(cd upper && tar cf ../ceph.tar --numeric-owner usr var/lib/{ceph,dpkg/info} etc/systemd/system/{ceph*,*/ceph*})
rm -r root upper work
