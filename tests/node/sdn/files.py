"""The SDN files in the store."""

SDN, ZONES, VNETS = "/cluster/sdn", "/cluster/sdn/zones", "/cluster/sdn/vnets"


def stored(root, path):
    return root.office.daemon.local_store.tree.read(path).decode()
