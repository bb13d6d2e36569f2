"""Reads a host's /etc/pve as plain files, and derives the facts that operations promise. Uses none of Quire's parsers.

A fact is a key such as ("guest", 100) with a value. Nodes appear as the names of their hosts, which survive a rename.
"""

import os
import re

from demo.places import MOUNT

TRASH, FORMER = "trash", "a former node"
CONFIG = re.compile(r"nodes/([^/]+)/qemu-server/(\d+)\.conf")
DELETED = re.compile(r"nodes/([^/]+)/deleted-guests/(\d+)-[^/]*\.conf")
VOLUME = re.compile(rb"^\w+: (nas|local):(\d+/[^,\s]+)", re.MULTILINE)
TEMPORARY = re.compile(r"(nodes/[^/]+/qemu-server|acceptance-test/guests)/9\d{8}(\.conf)?")  # the acceptance test's
NOTE = "note-"  # the files that the campaign writes


def files_of(host):
    """Raises OSError. Leases are left out, because they are renewed all the time."""
    root, found = host.path(MOUNT), {}

    def fail(error):
        raise error

    for folder, folders, names in os.walk(root, onerror=fail):
        folders[:] = [each for each in folders if each != "lock"]
        for path in (os.path.join(folder, name) for name in names if not name.startswith(".")):
            if not os.path.islink(path):
                with open(path, "rb") as file:
                    found[os.path.relpath(path, root)] = file.read()
    if not found:
        raise OSError(f"{MOUNT} is not mounted on {host}")
    return found


def nodes_in(text):
    return [dict(re.findall(r"(\w+): (\S+)", body)) for body in re.findall(r"\bnode \{(.*?)\}", text, re.DOTALL)]


def version_in(text):
    return int(re.search(r"config_version: (\d+)", text)[1])


def hosts_by_node(site, files):
    listed = nodes_in(files.get("corosync.conf", b"").decode())
    return {node["name"]: site.host_at(node.get("ring0_addr") or node["ring1_addr"]) for node in listed}


def facts_in(site, files):
    conf, hosts, facts = files.get("corosync.conf", b"").decode(), hosts_by_node(site, files), {}
    for node in nodes_in(conf):
        host = hosts[node["name"]].name
        facts["member", host] = node["name"]
        facts["votes", host] = int(node.get("quorum_votes", 1))
        facts["links", host] = tuple(node[key] for key in sorted(node) if key.startswith("ring"))
    for key in ("cluster_name", "token", "model"):
        if found := re.search(rf"^\s*{key}: (\S+)", conf, re.MULTILINE):
            facts["corosync", key] = found[1]
    if "priv/witness.json" in files:  # corosync.conf omits the device while the number of nodes does not suit it
        facts["corosync", "model"] = "net"
    for kind, name in re.findall(r"^(user|token):([^:]+@pve[^:]*):", files.get("user.cfg", b"").decode(), re.MULTILINE):
        facts[kind, name] = True
    for kind, path, pattern in (("ha", "ha/resources.cfg", r"vm"), ("replication", "replication.cfg", r"local")):
        for vmid in re.findall(rf"^{pattern}: ?(\d+)", files.get(path, b"").decode(), re.MULTILINE):
            facts[kind, int(vmid)] = True
    for path, data in files.items():
        if path.startswith(NOTE):
            facts["file", path] = data.decode()
        elif not TEMPORARY.fullmatch(path) and (found := guest_in(path, data)):
            vmid, owner = int(found[2]), hosts[found[1]].name if found[1] in hosts else FORMER
            place = TRASH if found.re is DELETED and owner != FORMER else owner
            facts["guest", vmid] = f"{facts['guest', vmid]} and {place}" if ("guest", vmid) in facts else place
            for name in re.findall(rb"^\[(snap\w+)\]", data, re.MULTILINE):
                facts["snapshot", (vmid, name.decode())] = True
    return facts


def guest_in(path, data):
    """A trash entry with this lock is deleted for good; its node frees the volumes within minutes."""
    return CONFIG.fullmatch(path) or (b"lock: destroyed\n" not in data and DELETED.fullmatch(path))


def of_kind(facts, kind):
    return {name: value for (each, name), value in facts.items() if each == kind}


def volumes_in(site, files):
    """The guest ID and the path of each volume that a guest or a trash entry of a member refers to."""
    hosts = hosts_by_node(site, files)
    for path, data in files.items():
        is_renaming = DELETED.fullmatch(path) and b"unfinished-copies" in data  # its volumes have either of two names
        if (found := guest_in(path, data)) and found[1] in hosts and not is_renaming:
            for storage, name in VOLUME.findall(data):
                folder = site.folder / "nas" if storage == b"nas" else hosts[found[1]].path("/var/lib/vz")
                yield int(found[2]), folder / "images" / name.decode()
