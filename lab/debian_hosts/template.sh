#!/usr/bin/env bash
# Builds a Debian 13 container template with systemd. Run as root, in an empty directory. Leaves template.tar.zst.
set -euo pipefail

# shellcheck disable=SC2016
mmdebstrap --quiet --variant=essential --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
  --include=systemd-sysv,dbus,libpam-systemd,login,ifupdown,dhcpcd-base,iproute2,netbase,procps \
  --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Retries "3"' --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
  --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/lib/*/gconv/*' \
  --dpkgopt='path-exclude=/usr/share/zoneinfo/*' --dpkgopt='path-exclude=/usr/share/bash-completion/*' \
  --customize-hook=': >"$1/etc/machine-id"' \
  trixie template.tar
zstd --quiet --rm template.tar
