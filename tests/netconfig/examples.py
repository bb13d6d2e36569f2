"""Example interfaces files, and changes to them."""

from msgspec.structs import replace

from cluster.netconfig.ifupdown import config, editor
from cluster.netconfig.ifupdown.syntax import Document
from cluster.network.host import takeover
from cluster.network.host.model import Interface
from tests.network.host.hosts import MAC1, MAC2, edited

NICS = {name: Interface(name=name, type="eth", mac=mac) for name, mac in (("eno1", MAC1), ("eno2", MAC2))}
STATIC = """\
auto eno2
iface eno2 inet static
    address 192.0.2.7/24
    gateway 192.0.2.1
    dns-nameservers 192.0.2.53
    up ip route add 198.51.100.0/24 via 192.0.2.2 dev eno2
"""


def read(main, native=False):
    return config.read(Document(main, native=native), NICS)


def change(main, *calls, native=False):
    """Write the change, and return the files that it touched."""
    layout = NICS | {
        name: replace(each, mac=each.mac or NICS.get(name, each).mac) for name, each in read(main, native).items()
    }
    wanted, document = edited(layout, *calls), Document(main, native=native)
    editor.edit(document, takeover.completed(wanted.before, wanted.after))
    files = document.changed()
    for path, content in files.items():
        path.write_bytes(content)
    return list(files)
