"""Connects a container's NICs to their bridges, and sets their MTU and rate limit.

LXC reuses its loaded configuration when a container reboots itself, which would undo a live change and could put the
container back into its previous VLAN. So a hook reads the current settings from a table at every start, and a live
change updates that table and runs the same script. The script needs neither the daemon nor Python.
"""

from __future__ import annotations

from pathlib import Path

from cluster.guests.config import Values
from cluster.guests.lxc_file import NIC_HOOK, nic_table

_TABLE, _LOG = "quire-nics", "quire-nics.log"
_SCRIPT = r"""# Written by Quire at every start. Connects the container LXC_PID, or only its port QUIRE_PORT.
set -eu
PATH=/usr/sbin:/usr/bin:/sbin:/bin
cd "${0%/*}"
exec 2>quire-nics.log
inside() { nsenter --net --target "$LXC_PID" "$@"; }

while read -r port bridge mtu rate; do
  [ "${QUIRE_PORT:-$port}" = "$port" ] || continue
  host_mtu=$mtu
  [ "$bridge" = - ] || read -r host_mtu <"/sys/class/net/$bridge/mtu"
  [ "$mtu" != 0 ] || mtu=$host_mtu
  if [ "$mtu" != 0 ]; then
    read -r peer <"/sys/class/net/$port/iflink"
    ip link set dev "$port" mtu "$host_mtu"
    inside ip link set dev "$(inside ip -oneline link | sed -n "s/^$peer: \([^@:]*\).*/\1/p")" mtu "$mtu"
  fi

  if [ -n "${QUIRE_PORT:-}" ]; then
    for queue in root ingress; do tc qdisc delete dev "$port" $queue 2>/dev/null || true; done
  fi
  if [ "$rate" != 0 ]; then
    tc qdisc add dev "$port" root tbf rate "${rate}bps" burst 1m latency 50ms
    tc qdisc add dev "$port" ingress
    tc filter add dev "$port" parent ffff: protocol all u32 match u32 0 0 \
      police rate "${rate}bps" burst 1m mtu 64kb drop
  fi

  if [ "$bridge" = - ]; then
    ip link set dev "$port" nomaster
  elif [ ! -e "/sys/class/net/$bridge/brif/$port" ]; then
    # The link goes down, so that the container requests an address in the new network.
    ip link set dev "$port" down
    ip link set dev "$port" master "$bridge"
    ip link set dev "$port" up
  fi
done <quire-nics
"""


def install(folder: Path, guest_id: int, values: Values) -> None:
    (folder / NIC_HOOK).write_text(_SCRIPT)
    (folder / _LOG).unlink(missing_ok=True)
    write_table(folder, guest_id, values)


def write_table(folder: Path, guest_id: int, values: Values) -> None:
    new = folder / f"{_TABLE}.new"
    new.write_text(nic_table(guest_id, values))
    new.replace(folder / _TABLE)


def failure(folder: Path) -> str:
    """Why the script failed; empty if it did not."""
    try:
        return " ".join((folder / _LOG).read_text(errors="replace").split()).strip()
    except FileNotFoundError:
        return ""
