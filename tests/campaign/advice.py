"""The advice of the read-only banner: for each ID, the action that carries it out.

`due` decides from the hosts' own files and addresses whether a node needs a manual step. Only then may it stay out.
"""

import contextlib
import re
import signal

from demo.places import OWN_STATE
from demo.visitor import Refused
from lab import faults
from tests.campaign import facts
from tests.campaign.hosts import FAILURES
from tests.campaign.world import Missing

BANNER_S = 60.0
FILLER, BROKEN = f"{OWN_STATE}/filler", "/etc/corosync/uidgid.d/broken"
CONF, KEY = "/etc/corosync/corosync.conf", "/etc/corosync/authkey"
ACTIONS = {}


def action(*ids):
    def register(function):
        ACTIONS.update(dict.fromkeys(ids, function))
        return function

    return register


def shown(host):
    """The banner's ID. Empty for a release whose banner has none, and None without a banner."""
    banner = re.search(r'<section[^>]* id="read-only"[^>]*>', host.page())
    if banner is None or re.search(r"\shidden\b", banner[0]):
        return None
    found = re.search(r'data-advice="([\w-]*)"', banner[0])
    return found[1] if found else ""


def has_banner(host, wanted):
    with contextlib.suppress(*FAILURES):
        return shown(host) == wanted
    return False


def due(world, host):
    """The IDs of which the host's page must show one, or () if the node has to return by itself."""
    with contextlib.suppress(OSError):
        if not host.is_clustered:
            return ()
        key = host.path(KEY).read_bytes()
        others = [each for each in world.members if each is not host and each.is_on]
        is_locked_out = key in world.revoked_keys and all(each.path(KEY).read_bytes() != key for each in others)
        if host not in world.members:
            return ("removed", "keys-refused") if is_locked_out else ("removed",)
        if is_locked_out and others:
            return ("keys-refused",)
        if not any(links and links[0] in host.links.values() for links in world.allowed["links", host.name]):
            return ("address-changed",)
    return ()


def await_banner(world, host, ids):
    def is_shown():
        found = shown(host)
        return [found or ids[0]] if found == "" or found in ids else Missing(f"it shows {found}")

    return world.require(3, f"the page of {host} advises {' or '.join(ids)}", is_shown, BANNER_S)[0]


def follow(world, host, ids):
    carry_out(world, host, await_banner(world, host, ids))


def carry_out(world, host, found):
    world.followed[found] += 1
    ACTIONS[found](world, host)


@action("removed")
def leave(world, host):
    world.task(host, "/cluster/config/leave", force=1, **{"even-if-alive": 1})


@action("keys-refused")
def copy_corosync_files(world, host):
    if host not in world.members:
        leave(world, host)
        return
    source = next((each for each in world.members if each.path(KEY).read_bytes() not in world.revoked_keys), None)
    if source is None:  # they have met on the former key, and finish the rotation by themselves
        return
    for path in (KEY, CONF):
        host.path(path).write_bytes(source.path(path).read_bytes())
    host.send(signal.SIGTERM, "corosync ")


@action("address-changed")
def set_addresses(world, host):
    def options(hosts):
        pairs = {link: [f"{world.name_of(each)}={each.links[link]}" for each in hosts] for link in used}
        return [f"--{link}={','.join(each)}" for link, each in pairs.items()]

    used = list(host.links)[: len(world.facts["links", host.name])]
    links = {each: tuple(each.links[link] for link in used) for each in world.members}
    moved = [each for each in world.members if world.facts["links", each.name] != links[each]]
    others = [each for each in world.members if each not in moved]
    with world.promising({("links", each.name): links[each] for each in moved}):
        if world.is_majority(others):
            world.pick(others).run_tool("pvecm", "links", "set", *options(moved))
            return
        for each in world.members:
            try:
                each.run_tool("pvecm", "links", "repair", *options(moved))
            except Refused as refused:
                if "has quorum" not in refused.message:  # the repaired majority then passes its file on
                    raise


@action("not-listed")
def restore_entry(world, host):
    member = world.pick(each for each in world.healthy if each is not host)
    edit_configuration(member, lambda text: text.replace("nodelist {\n", f"nodelist {{\n{world.entries[host]}"))
    member.command("corosync-cfgtool", "-R")


def edit_configuration(host, change):
    """As the manual describes it: change the file, and raise its version."""
    stored = host.get("/quire/store/file", path="corosync.conf")
    version = facts.version_in(stored["content"])
    text = re.sub(r"config_version: \d+", f"config_version: {version + 1}", change(stored["content"]))
    host.put("/quire/store/file", path="corosync.conf", content=text, digest=stored["digest"])


@action("disk-full")
def free_space(world, host):
    host.path(FILLER).unlink(missing_ok=True)
    host.command("sync", OWN_STATE)  # or a power cut brings the file back


@action("store-error")
def repair_disk(world, host):
    host.disk.mend()


@action("no-corosync")
def restart_corosync(world, host):
    host.path(BROKEN).unlink(missing_ok=True)


@action(
    "withdrawn",
    "no-quorum",
)
def repair_network_and_start_nodes(world, host):
    faults.heal(world.lab)
    world.boot(*world.held_off)


@action("synchronizing")
def wait(world, host):
    """No action is needed."""
