#!/usr/bin/env bash
# Builds Debian 13 with the tools that compile the store. Run as root, in an empty directory.
#   compiler.sh CHECKOUT
# Leaves the file tree `root`, with mypyc in /opt/mypyc.
set -euo pipefail
checkout=$1

mmdebstrap --variant=essential --architectures=amd64 --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
  --include=gcc,libc6-dev,python3-dev --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Retries "3"' \
  --dpkgopt=force-unsafe-io trixie root
python=$(chroot root /usr/bin/python3 -I -c 'import platform; print(platform.python_version())')
"$checkout/packaging/install-uv" tools
tools/bin/uv pip install --quiet --python tools/bin/python --target root/opt/mypyc --link-mode copy \
  --python-version "$python" --python-platform x86_64-manylinux_2_36 --only-binary :all: \
  --constraint "$checkout/requirements-dev.lock" mypy setuptools
rm -r tools
