"""The table of conditions.

A condition is a generator. It begins before its `yield` and ends after it. One that `strikes` begins while an operation
is running. Its victim is the host that acts, or a bystander, unless it is `everywhere`.
"""

import contextlib
import errno
import os
import re
import shutil
import signal
import time
from collections.abc import Callable
from dataclasses import dataclass

from lab import faults
from lab.kernel import nft
from tests.campaign import advice, facts, invariants
from tests.campaign.hosts import FAILURES, INTERFACES
from tests.campaign.operations import configuration, membership
from tests.campaign.world import NotApplicable
from tests.store import failing

MINUTE_S, HOUR_S, DAY_S = 60, 3600, 86400
HUNG_S = 120
CONDITIONS = {}


@dataclass(frozen=True)
class Condition:
    """Conditions of one `group` do not overlap, and one that is `exclusive` overlaps with none.

    One that is `harmless`, or happens only afterwards, is no reason for an operation to fail.
    One with `skews_clock` does not overlap with the previous release, whose requests need matching clocks."""

    run: Callable
    on_actor: bool = False
    everywhere: bool = False
    strikes: bool = False
    group: str = ""
    exclusive: bool = False
    harmless: bool = False
    skews_clock: bool = False

    def clashes_with(self, other):
        if any(one.skews_clock and two.group == "release" for one, two in ((self, other), (other, self))):
            return True
        return self.exclusive or other.exclusive or self.group == other.group != ""


def condition(name, **traits):
    def register(function):
        CONDITIONS[name] = Condition(function, **traits)
        return function

    return register


@contextlib.contextmanager
def impairing(world, *hosts, only_some=False):
    """With `only_some`, any of the hosts may be read-only, and a majority must exist if it does without the first."""
    counter, world.was_disturbed = world.doubtful if only_some else world.impaired, True
    counter.update(hosts)
    world.expendable.update(hosts[:1])
    yield
    counter.subtract(hosts)
    world.expendable.subtract(hosts[:1])
    world.was_disturbed = True


def follow_advice(world, host, *ids):
    """The banner is predictable only for a member under a single condition."""
    is_predictable = len(world.conditions) == 1 and not world.is_unsettled and host.is_on and host.is_clustered
    if is_predictable and host in world.members and len(world.members) > 1 and not world.is_majority([host]):
        advice.follow(world, host, ids)
    else:
        advice.ACTIONS[ids[0]](world, host)


# --- a node is absent -------------------------------------------------------------------------------------------------


@condition("off")
@condition("power-cut", strikes=True)
@condition("actor-power-cut", on_actor=True, strikes=True)
def off(world, host):
    with impairing(world, host):
        world.power_off(host)
        yield
        world.boot(host)


@condition("hung")
def hung(world, host):
    with impairing(world, host):
        host.send(signal.SIGSTOP)
        yield
        host.send(signal.SIGCONT)


@condition("daemon-stopped")
def daemon_stopped(world, host):
    with impairing(world, host):
        boot = world.lab.init_pid(host.name)
        host.stop_daemon()
        yield
        if world.lab.init_pid(host.name) == boot:
            host.start_daemon()
        world.await_daemons(host)


@condition("daemon-killed", on_actor=True, strikes=True)
def daemon_killed(world, host):
    world.was_disturbed = True
    host.restart_daemon(signal.SIGKILL)
    yield


@condition("corosync-killed", on_actor=True, strikes=True)
def corosync_killed(world, host):
    world.was_disturbed = True
    host.send(signal.SIGKILL, "corosync ")
    yield


@condition("corosync-broken")
def corosync_broken(world, host):
    with impairing(world, host):
        host.path(advice.BROKEN).parent.mkdir(exist_ok=True)
        host.path(advice.BROKEN).write_text("uidgid {\n  uid: no-such-user\n}\n")
        host.send(signal.SIGKILL, "corosync ")
        yield
        world.await_daemons(host)
        follow_advice(world, host, "no-corosync")


@condition("rebooted-at-once", on_actor=True, harmless=True)
def rebooted_at_once(world, host):
    yield
    with impairing(world, host):
        world.power_off(host)
        world.boot(host)


# --- a node is outdated -----------------------------------------------------------------------------------------------


@condition("earlier-disk", exclusive=True, harmless=True)
def earlier_disk(world, host):
    image, copy = world.lab.image(host.name), world.site.folder / "earlier.img"
    with impairing(world, host):
        world.power_off(host)
        shutil.copyfile(image, copy)
        world.boot(host)
    invariants.check_now(world)
    yield
    if not world.is_majority(set(world.members) - {host}) or world.unfinished:
        return  # the host's disk may have the only copy of a write
    invariants.check_now(world)
    with impairing(world, host):
        world.power_off(host)
        shutil.move(copy, image)
        world.boot(host)


@condition("not-listed", exclusive=True, harmless=True)
def not_listed(world, host):
    """A second administrator deletes the node's entry from corosync.conf by mistake."""
    other = world.pick(set(world.healthy) - {host} if len(world.members) > 2 and not world.guests(host) else ())
    yield
    invariants.check_now(world)
    if not {host, other} <= set(world.healthy) or world.is_unsettled or world.guests(host) or len(world.members) < 3:
        return
    if host.path(advice.KEY).read_bytes() in world.revoked_keys or ("corosync", "model") in world.facts:
        return  # the key is about to change, or the QDevice would not fit the remaining votes
    pattern = rf"  node {{\n    name: {world.name_of(host)}\n[^}}]*}}\n"
    world.entries[host] = re.search(pattern, facts.files_of(other)["corosync.conf"].decode())[0]
    with impairing(world, host):
        advice.edit_configuration(other, lambda text: re.sub(pattern, "", text))
        other.command("corosync-cfgtool", "-R")
        advice.follow(world, host, ("not-listed",))


@condition("previous-release", group="release")
def previous_release(world, host):
    host.checkout = world.site.previous_release
    host.restart_daemon()
    world.await_daemons(host)
    yield
    host.checkout = world.site.checkout
    host.restart_daemon()
    world.await_daemons(host)


# --- the network ------------------------------------------------------------------------------------------------------


def others(world, host):
    return [each.name for each in world.site.hosts if each is not host]


@condition("link-cut", group="network")
def link_cut(world, host, oneway=False):
    # A link change may leave link 0 as the only one.
    with impairing(world, host, only_some=True):
        faults.cut(world.lab, [host.name], others(world, host), link=0, oneway=oneway)
        yield
        faults.heal(world.lab)


@condition("link-cut-one-way", group="network")
def link_cut_one_way(world, host):
    yield from link_cut(world, host, oneway=True)


@contextlib.contextmanager
def web_port_cut(world, host):
    """Only the test still reaches the host's management address."""
    lines = ["add table ip isolated"]
    for hook, match in (("input", "iifname mgmt0 ip saddr"), ("output", "oifname mgmt0 ip daddr")):
        lines.append(f"add chain ip isolated {hook} {{ type filter hook {hook} priority 0; }}")
        lines.append(f"add rule ip isolated {hook} {match} != {world.lab.outside_address} drop")
    nft(world.lab.netns(host.name), lines)
    yield
    nft(world.lab.netns(host.name), ["delete table ip isolated"])


@condition("partition", group="network")
@condition("sudden-partition", group="network", on_actor=True, strikes=True)
def partition(world, host):
    with impairing(world, host):
        with web_port_cut(world, host):
            faults.cut(world.lab, [host.name], others(world, host))
            yield
        if len(world.conditions) == 1:
            follow_advice(world, host, "no-quorum")
        faults.heal(world.lab)


@condition("boots-without-web-port", group="network")
def boots_without_web_port(world, host):
    with impairing(world, host), web_port_cut(world, host):
        world.power_off(host)
        yield
        world.boot(host)
        invariants.check_now(world)
        if world.until(lambda: advice.shown(host) == "synchronizing", 10):
            world.followed["synchronizing"] += 1  # the advice is to wait


@condition("partial-partition", group="network")
def partial_partition(world, host):
    other = world.pick(set(world.members) - {host, world.actor} or set(world.members) - {host})
    with impairing(world, host, other, only_some=True):
        faults.cut(world.lab, [host.name], [other.name])
        yield
        withdraws = len(world.conditions) == 1 and len(world.members) > 2 and {host, other} <= set(world.members)
        withdrawn = withdraws and world.until(
            lambda: [x for x in (host, other) if advice.has_banner(x, "withdrawn")], 30
        )
        if withdrawn:  # not awaited again: after a change of the votes, the other node may withdraw instead
            world.followed["withdrawn"] += 1
            advice.ACTIONS["withdrawn"](world, withdrawn[0])
        faults.heal(world.lab)


@condition("packet-loss", group="network")
def packet_loss(world, host):
    with impairing(world, host, only_some=True):
        faults.delay(world.lab, host.name, ms=1, loss_percent=5)
        yield
        faults.delay(world.lab, host.name, ms=0)


def with_higher_version(text):
    return re.sub(r"config_version: \d+", f"config_version: {facts.version_in(text) + 50}", text)


def renumber(world, hosts, interfaces):
    """The hosts boot with other addresses. `settle` then follows the advice on their pages."""
    invariants.settle(world)
    hosts = [host for host in hosts or world.members if host in world.members]
    with impairing(world, *hosts):
        world.power_off(*hosts)
        for host in hosts:
            host.renumber(interfaces)
        world.boot(*hosts)


@condition("address-changed", exclusive=True, harmless=True)
def address_changed(world, host):
    yield
    renumber(world, [host], INTERFACES)


@condition("all-addresses-changed", exclusive=True, harmless=True)
def all_addresses_changed(world, host):
    yield
    renumber(world, (), INTERFACES)


@condition("renumbered-by-hand", exclusive=True, harmless=True)
def renumbered_by_hand(world, host):
    """The link addresses change, and are repaired with an editor, as on Proxmox VE."""
    yield
    invariants.settle(world)
    text = with_higher_version(world.members[0].path(advice.CONF).read_text())
    world.was_disturbed = True
    for each in world.members:
        old = each.links
        each.renumber(INTERFACES[:2])
        for link, address in old.items():
            text = text.replace(f" {address}\n", f" {each.links[link]}\n")
        links = tuple(each.links.values())[: len(world.facts["links", each.name])]
        world.allowed["links", each.name], world.facts["links", each.name] = {links}, links
    for each in world.members:
        each.path(advice.CONF).write_text(text)
        each.shut_down()
    for each in world.members:
        world.boot(each)
    invariants.check_now(world)


# --- the host ---------------------------------------------------------------------------------------------------------


def set_clock(world, host, offset_s):
    def has_changed():
        return not host.is_on or abs(host.get("/nodes/localhost/time")["time"] - time.time() - offset_s) < 30

    host.set_clock(offset_s)
    world.until(has_changed, 5)


def wrong_clock(offset_s):
    def run(world, host):
        set_clock(world, host, offset_s)
        yield
        set_clock(world, host, 0)

    return run


condition("clock-minutes-ahead", on_actor=True, harmless=True, skews_clock=True)(wrong_clock(10 * MINUTE_S))
condition("clock-weeks-behind", on_actor=True, harmless=True, skews_clock=True)(wrong_clock(-30 * DAY_S))
condition("other-clock-hours-ahead", harmless=True, skews_clock=True)(wrong_clock(3 * HOUR_S))


@condition("clock-jumps-weeks", on_actor=True, harmless=True, skews_clock=True)
def clock_jumps_weeks(world, host):
    yield
    set_clock(world, host, 30 * DAY_S)
    invariants.check_now(world)
    set_clock(world, host, 0)


@condition("boots-with-wrong-clock", skews_clock=True)
def boots_with_wrong_clock(world, host):
    with impairing(world, host):
        world.power_off(host)
        yield
        host.set_clock(-3 * HOUR_S)
        world.boot(host)
    invariants.check_now(world)
    set_clock(world, host, 0)


def fill_disk(host):
    with open(host.path(advice.FILLER), "ab", buffering=0) as filler:
        for size in (1 << 20, 1 << 10):
            try:
                while True:
                    filler.write(bytes(size))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
        os.fsync(filler.fileno())


@condition("disk-full", on_actor=True)
@condition("other-disk-full")
def disk_full(world, host, reboots=False):
    with impairing(world, host):
        if reboots:
            host.stop_daemon(signal.SIGTERM)
            host.shut_down()
            world.lab.start(host.name)
        fill_disk(host)
        if reboots:
            host.start_daemon()
            world.await_daemons(host)
        yield
        world.await_daemons(host)
        # A running store writes into its log file for some time.
        if len(world.conditions) == 1 and world.until(lambda: advice.has_banner(host, "disk-full"), 10 * reboots):
            advice.follow(world, host, ("disk-full",))
        world.until(lambda: advice.free_space(world, host) or True, 30)


@condition("disk-full-at-boot")
def disk_full_at_boot(world, host):
    yield from disk_full(world, host, reboots=True)


@contextlib.contextmanager
def faulty_disk(world, host):
    host.disk = failing.Failing(failing.compiled(world.site.folder), world.site.folder / f"{host}.fault")
    host.disk.mend()
    host.variables = host.disk.environment
    host.restart_daemon()
    world.await_daemons(host)
    yield host.disk
    host.disk.mend()
    host.variables = {}


@condition("slow-disk")
def slow_disk(world, host):
    with faulty_disk(world, host) as disk:
        disk.slow_down(150)
        yield


@condition("failing-disk")
def failing_disk(world, host):
    with impairing(world, host), faulty_disk(world, host) as disk:
        disk.fail()
        yield
        if host in world.members:
            invariants.writers(world, [host])  # only a write notices the fault
        follow_advice(world, host, "store-error")


# --- everything -------------------------------------------------------------------------------------------------------


@condition("blackout", everywhere=True, strikes=True, exclusive=True)
def blackout(world, host):
    hosts = [each for each in world.site.hosts if each.is_on]
    with impairing(world, *hosts):
        world.power_off(*hosts)
        yield
    world.random.shuffle(hosts)
    world.impaired.update(hosts)
    for each in hosts:
        world.boot(each)
        world.impaired[each] -= 1
        if not world.is_unsettled:
            invariants.check_now(world)


def lose(world, lost):
    survivors = [host for host in world.members if host not in lost]
    world.was_disturbed = True
    world.power_off(*world.members)
    for host in lost:
        world.may_lose(host)
        world.retire(host)
    world.boot(*survivors)
    return survivors


@condition("half-lost", exclusive=True, harmless=True)
def half_lost(world, host):
    """All nodes lose power, and as many as may be lost never boot again."""
    yield
    invariants.settle(world)
    lost, votes = [], facts.of_kind(world.facts, "votes")
    for each in sorted(world.members, key=lambda each: each is not host):
        if not world.is_majority([*lost, each]) and set(world.members) - {*lost, each} - world.witnesses:
            lost.append(each)
    survivor = lose(world, lost)[0]
    is_half = 2 * sum(votes[each.name] for each in lost) == sum(votes.values())
    if is_half:
        advice.await_banner(world, survivor, ("no-quorum",))
        world.followed["remove a lost node"] += 1
    for each in lost:
        words = ["pvecm", "delnode", world.name_of(each), *(["--gone-for-good"] if is_half and each is lost[0] else [])]
        with world.promising(membership.entry(world, each, None)):
            world.require(3, " ".join(words), lambda words=words: [survivor.run_tool(*words)], 60)


@condition("majority-lost", exclusive=True, harmless=True)
def majority_lost(world, host):
    """One node of a larger cluster survives, and founds a new cluster."""
    yield
    invariants.settle(world)
    rest = set(world.members) - {host}
    if host not in world.members or host in world.witnesses or not world.is_majority(rest):
        return
    kept = {key: values for key, values in world.allowed.items() if key[0] in ("user", "token", "file")}
    lose(world, rest)
    advice.await_banner(world, host, ("no-quorum",))
    world.followed["found a new cluster"] += 1
    advice.leave(world, host)
    world.require(3, "the survivor is writable", lambda: host.post("/cluster/ha/status/arm-ha") or True, 30)
    membership.found_cluster(world, host)
    world.allowed |= kept
    for each in rest:
        world.may_lose(each)


# --- someone else -----------------------------------------------------------------------------------------------------


@condition("second-administrator", strikes=True)
def second_administrator(world, host):
    token = str(1200 + world.number() % 200)
    with contextlib.suppress(*FAILURES):
        advice.edit_configuration(host, lambda text: re.sub(r"\btoken: \d+", f"token: {token}", text))
        host.command("corosync-cfgtool", "-R")
    yield
    world.allow(("corosync", "token"), token)  # not earlier, because an operation that was under way promises its own


@condition("repaired-by-mistake", group="network", exclusive=True)
def repaired_by_mistake(world, host):
    """A node that is cut off gets two repairs with typos, so its version overtakes the cluster's."""
    name = world.name_of(world.pick(set(world.members) - {host} if len(world.members) > 2 else ()))
    if not world.is_majority(set(world.healthy) - {host}):
        raise NotApplicable
    with impairing(world, host):
        with web_port_cut(world, host):
            faults.cut(world.lab, [host.name], others(world, host))
            for typo in ("10.77.0.98", "10.77.0.99"):
                words = ("pvecm", "links", "repair", f"--link0={name}={typo}")
                world.until(lambda words=words: host.run_tool(*words), 30)
            yield
        faults.heal(world.lab)


@condition("invalid-edit", exclusive=True)
def invalid_edit(world, host):
    """One host's own corosync.conf gets a higher version and a setting that corosync rejects. Then all lose power."""
    text = host.path(advice.CONF).read_text().replace("totem {", "totem {\n  crypto_cipher: aes265")
    with impairing(world, host):
        host.path(advice.CONF).write_text(with_higher_version(text))
        host.send(signal.SIGKILL, "corosync ")
        yield
        hosts = [each for each in world.members if each.is_on]
        for each in hosts:
            each.shut_down()
        world.boot(*hosts)


def with_host_file(change):
    """An administrator edits one host's own corosync.conf, and goes home."""

    def run(world, host):
        path = host.path(advice.CONF)
        before = path.read_text()
        path.write_text(edited := change(before))
        world.until(lambda: False, 1.5)  # the node looks at the file once a second
        yield
        with contextlib.suppress(OSError):  # the host may have left
            if host.path(advice.CONF).read_text() == edited and host.loaded_version() == facts.version_in(before):
                host.path(advice.CONF).write_text(before)

    return run


condition("unfinished-edit", exclusive=True, harmless=True)(with_host_file(lambda text: f"{text}logging {{\n"))
condition("unloaded-edit", exclusive=True, harmless=True)(with_host_file(with_higher_version))


@condition("corosync-hung", exclusive=True, harmless=True)
def corosync_hung(world, host, is_edited=False):
    """corosync hangs until it is restarted. Meanwhile, the daemon restarts or the host's file is edited."""
    yield
    invariants.settle(world)
    if host not in world.members:
        return
    path, boot, note = host.path(advice.CONF), world.lab.init_pid(host.name), "# in progress\n"
    world.until(lambda: False, 1.5)  # the node asks corosync for its version once a second
    with impairing(world, host):
        hung = set(host.send(signal.SIGSTOP, "corosync "))
        if is_edited:
            path.write_text(note + with_higher_version(path.read_text()))
        else:
            host.restart_daemon(signal.SIGKILL)
        world.require(2, "corosync is restarted", lambda: not hung & set(host.pids("corosync ")), HUNG_S)
        world.await_daemons(host)
    if world.lab.init_pid(host.name) == boot:
        world.require(2, "the edit is not loaded", lambda: note not in path.read_text(), 0)


@condition("corosync-hung-and-edited", exclusive=True, harmless=True)
def corosync_hung_and_edited(world, host):
    yield from corosync_hung(world, host, is_edited=True)


@condition("port-changed-by-hand", exclusive=True, harmless=True)
def port_changed_by_hand(world, host):
    """corosync reports a successful reload, but keeps its port. Then one node reboots."""

    def change(text):
        without = re.sub(r" *mcastport: \d+\n", "", text)
        return without if without != text else text.replace("linknumber: 0\n", "linknumber: 0\n    mcastport: 5410\n")

    yield
    invariants.settle(world)
    advice.edit_configuration(world.members[0], change)
    if host in world.members:
        with impairing(world, host):
            world.power_off(host)
            world.boot(host)


@condition("restored-afterwards", exclusive=True, harmless=True)
def restored_afterwards(world, host):
    """A second administrator restores / to the revision before the operation."""
    point = configuration.note_revision(world, host)
    yield
    invariants.settle(world)
    if host in world.members:
        configuration.restore(world, host, "/", point)


@condition("corosync-stopped-by-hand", strikes=True)
def corosync_stopped_by_hand(world, host):
    world.was_disturbed = True
    host.command("corosync-cfgtool", "-H", "--force")
    yield
