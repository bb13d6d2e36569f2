#!/usr/bin/env bash
# Compiles the package's store for the image's Python; the package has it only for that of its build host. Run as
# root, in an empty directory and a private mount namespace.
#   store.sh COMPILER_TREE COMPILE_SCRIPT PACKAGE
# Leaves the directory `compiled`.
set -euo pipefail
compiler=$1 script=$2 package=$3
app=/usr/lib/quire/app

mkdir root upper work
mount -t overlay overlay -o "lowerdir=$compiler,upperdir=upper,workdir=work" root
mount -t proc proc root/proc
dpkg-deb --fsys-tarfile "$package" | tar --extract --directory root ./usr/lib/quire
rm -rf root$app/.compiled
install -D "$script" root$app/script/compile
env -i PATH=/usr/sbin:/usr/bin LC_ALL=C.UTF-8 PYTHONPATH=/opt/mypyc \
  chroot root /usr/lib/quire/bin/python $app/script/compile
mkdir compiled
cp -r root$app/.compiled/* compiled/
cp root/opt/mypyc/mypy-*.dist-info/licenses/LICENSE compiled/LICENSE.mypyc # its runtime library is linked in
umount --recursive root
rm -r root upper work
