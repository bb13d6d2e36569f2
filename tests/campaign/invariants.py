"""The invariants. Each is checked on the hosts' files and processes, or by a call whose result is known beforehand.

1. A healthy, fully connected majority accepts writes within 30 s, whatever the other nodes do.
2. When the conditions end, every member returns within 60 s, without a manual step.
3. Where that cannot be safe, the node's page names the true cause, and its advice works (`advice.py`).
4. No acknowledged write is lost, and all stores end equal.
5. No guest runs twice, and every HA guest runs.
6. A revoked key, token, ticket or node stays revoked.
7. No volume, backup or trash entry disappears earlier than promised.
8. After a task that ended OK, its effect is there. After one that failed, nothing is half done.
"""

import re

from demo.places import MOUNT, OWN_STATE
from tests.campaign import advice, facts
from tests.campaign.advice import CONF, KEY
from tests.campaign.hosts import FAILURES
from tests.campaign.node import running_copies
from tests.campaign.world import ANY, Missing, Violation

WRITABLE_S, RETURN_S, FAILOVER_S = 30.0, 60.0, 90.0
QDEVICE_SYNC_S = 30.0  # corosync holds a new ring this long for a member whose corosync-qdevice does not answer
STORE = "/quire/store/file"


def write(world, host):
    """Each write that is acknowledged must be there at the end. One file for each host keeps the store small."""
    path, content = f"{facts.NOTE}{host}", str(world.number())
    if not host.is_clustered:
        return Missing(f"{host} is standalone")
    with world.promising({("file", path): content}):
        revision = host.put(STORE, path=path, content=content)["revision"]
    return revision


def writers(world, hosts):
    """The hosts that accept a write, and the errors of the others."""
    accepted, errors = [], []
    for host in hosts:
        try:
            result = write(world, host)
        except FAILURES as error:
            result = Missing(f"{host}: {error}")
        if result:
            accepted.append(host)
        else:
            errors.append(str(result))
    return accepted, "; ".join(errors)


def check_now(world):
    """The invariants that hold while conditions do."""
    no_guest_ran_twice(world)
    majority_writes(world)
    no_guest_ran_twice(world)


def majority_writes(world):
    def can_write(hosts):
        return world.is_surely_majority([host for host in hosts if not world.expendable[host]])

    def accepts():
        candidates = [host for host in world.members if not world.impaired[host]]
        if not can_write(candidates):
            return True
        candidates = [host for host in candidates if not advice.due(world, host)]
        accepted, errors = writers(world, candidates)
        if accepted:
            world.observe(accepted[-1])
        candidates = [host for host in candidates if host in world.members]
        if not can_write(candidates):
            return True
        # A withdrawn node first watches the repaired links for a while. Invariant 2 bounds that.
        due = {host for host in world.healthy if not (host.is_on and host.path(f"{OWN_STATE}/withdrawn").exists())}
        return (world.is_majority(accepted) and due & set(candidates) <= set(accepted)) or Missing(errors)

    has_qdevice = ("corosync", "model") in world.facts
    world.require(1, "the healthy majority accepts writes", accepts, WRITABLE_S + has_qdevice * QDEVICE_SYNC_S)


def no_guest_ran_twice(world):
    if (log := world.site.folder / "duplicates").exists():
        raise Violation(5, log.read_text().splitlines()[0])


def settle(world):
    """All invariants, once no condition holds. Afterwards the promises are the observed facts."""
    for host in list(world.separate):
        world.require(2, f"{host} accepts a write", lambda host=host: host.put(STORE, path="new", content=""), RETURN_S)
        world.retire(host)
    complete_operations(world)
    files = members_return(world)
    if not are_guests_in_place(world):
        world.require(
            5, "guests run where they belong", lambda: common_files(world) and are_guests_in_place(world), FAILOVER_S
        )
        files = world.require(4, "all stores are equal", lambda: common_files(world), RETURN_S)
    if not unlocked(world, files):
        files = world.require(8, "no guest stays locked", lambda: unlocked(world, common_files(world)), RETURN_S)
    if not cleaned_up(world, files):
        files = world.require(8, "no temporary VM is left", lambda: cleaned_up(world, common_files(world)), FAILOVER_S)
    no_guest_ran_twice(world)
    promises_hold(world)
    revocations_hold(world)
    nothing_disappeared(world, files)
    forget_lost_guests(world, files)
    world.allowed = {key: {value} for key, value in world.facts.items()}
    world.was_disturbed = world.is_unsettled = False


def forget_lost_guests(world, files):
    """A new host with the name of a lost one would inherit its guests without their disks."""
    hosts, member = facts.hosts_by_node(world.site, files), world.members[0]
    for path in files:
        if (found := facts.CONFIG.fullmatch(path) or facts.DELETED.fullmatch(path)) and found[1] not in hosts:
            member.path(f"{MOUNT}/{path}").unlink()
            world.observe(member)


def complete_operations(world):
    """An administrator repeats or cancels what was interrupted, which must then succeed."""
    while world.unfinished:
        what, complete = world.unfinished.popitem()
        world.require(8, what, lambda complete=complete: complete() or True, 2 * RETURN_S)


def members_return(world):
    advised = set()

    def are_back():
        # Before the writes, because corosync may have to restart to load a version.
        loaded = {host: host.loaded_version() for host in world.site.hosts if host.is_on}
        names = {host: host.node for host in world.members if host.is_on}  # a renamed node restarts its daemon
        accepted, errors = writers(world, loaded)
        if accepted:
            conf = accepted[-1].path(f"{MOUNT}/corosync.conf").read_bytes()
            others = {key: value for key, value in world.facts.items() if key[0] not in ("member", "votes", "links")}
            world.facts = others | facts.facts_in(world.site, {"corosync.conf": conf})
        outsiders = [host for host in world.site.hosts if host.is_on and host not in world.members]
        if revived := [host for host in accepted if host in outsiders]:
            return Missing(f"{revived[0]} is not a member, but accepts writes")
        hosts = [host for host in world.site.hosts if host.is_on]
        tasks = [task["upid"] for host in hosts for task in host.get("/nodes/localhost/tasks", source="active")]
        if any(":cluster" in upid for upid in tasks):  # the members may still change
            return Missing(f"{tasks} are still running")
        for host in world.site.hosts:
            if host in accepted and (host, due := advice.due(world, host)) not in advised and "address-changed" in due:
                advised.add((host, due))
                advice.set_addresses(world, host)  # its own votes are a majority, so it has no banner
            is_known = accepted or host in world.members  # without quorum, the undo of a removal may be pending
            if is_known and host.is_on and host not in accepted and (due := advice.due(world, host)):
                if (shown := advice.shown(host)) not in ("", *due):
                    return Missing(f"the page of {host} advises {shown}, and not {' or '.join(due)}")
                if (host, due) not in advised:
                    advised.add((host, due))
                    advice.carry_out(world, host, shown or due[0])  # a single node shows it only while it starts
                return Missing(f"the advice on {host} has not helped: {errors}")
        if not set(world.members) <= set(accepted):
            return Missing(errors or f"the hosts that are on are {accepted}, and the members are {world.members}")
        if tasks:
            return Missing(f"{tasks} are still running")
        if any(host.path(f"{OWN_STATE}/witness.json").exists() for host in world.members):
            return Missing("an interrupted QDevice setup is still being rolled back")
        if any(host.is_clustered for host in outsiders):
            return Missing(errors)
        for host in outsiders:
            host.put(STORE, path="standalone", content="")
            world.retire(host)
        if not (files := common_files(world)):
            return files
        version = facts.version_in(files["corosync.conf"].decode())
        if misnamed := [host for host in world.members if names.get(host) != world.name_of(host)]:
            return Missing(f"{misnamed} do not run under their listed names")
        if outdated := [host for host in world.members if loaded[host] != version]:
            return Missing(f"corosync has not loaded version {version} on {outdated}")
        return files

    count = None
    while count != (count := len(advised)):
        if result := world.until(are_back, RETURN_S):  # the time starts again after a manual step
            return result
    raise Violation(3 if advised else 2, f"not every member has returned: {result}")


def common_files(world):
    first, *others = world.members
    files = facts.files_of(first)
    for host in others:
        if differing := sorted({path for path, _ in files.items() ^ facts.files_of(host).items()}):
            return Missing(f"{first} and {host} differ in {differing}")
    keys = {host.path(KEY).read_bytes() for host in world.members}
    if len(keys) > 1:
        return Missing("the members have different corosync keys")
    for host in world.members:
        if host.path(CONF).read_bytes() != files["corosync.conf"]:
            return Missing(f"the corosync.conf of {host} differs from the store's")
    if "priv/link-trial.json" in files:
        return Missing("a link change is still pending")
    world.facts = facts.facts_in(world.site, files)
    return files


def are_guests_in_place(world):
    copies = running_copies(world.site.folder)
    for vmid, host in copies:
        if world.facts.get(("guest", vmid)) != host:
            return Missing(f"guest {vmid} runs on {host}, but belongs to {world.facts.get(('guest', vmid))}")
    for vmid in set(facts.of_kind(world.facts, "ha")) & set(world.guests()):
        if vmid not in dict(copies):
            return Missing(f"the HA guest {vmid} does not run")
    return True


def unlocked(world, files):
    """Returns the files, unless a guest is locked. Its recovery may still change the facts."""
    if not files:
        return files
    owners = facts.hosts_by_node(world.site, files)
    for path, data in files.items():
        found = facts.CONFIG.fullmatch(path)
        if found and found[1] in owners and re.search(rb"^lock: ", data, re.MULTILINE):
            return Missing(f"{path} is locked")
    return files


def cleaned_up(world, files):
    """Returns the files, unless an acceptance test has left something on a member or on the shared storage."""
    if not files:
        return files
    members = facts.hosts_by_node(world.site, files)
    left = [path for path in files if facts.TEMPORARY.fullmatch(path)]
    if any((found := facts.CONFIG.fullmatch(path)) and found[1] not in members for path in left):
        return files  # its node was removed
    left += (world.site.folder / "nas").glob("*/*9????????*")
    return Missing(f"{left} remain") if left else files


def promises_hold(world):
    if world.was_disturbed:
        world.may_move(
            vmid for (kind, vmid), values in list(world.allowed.items()) if kind == "ha" and values != {None}
        )
    for key in sorted(world.facts.keys() | world.allowed.keys(), key=str):
        found, allowed = world.facts.get(key), world.allowed.get(key, {None})
        if found not in allowed and ANY not in allowed:
            invariant = 4 if key[0] == "file" else 7 if allowed == {facts.TRASH} else 8
            raise Violation(invariant, f"{key[0]} {key[1]} is {found!r}, and not {' or '.join(map(repr, allowed))}")


def revocations_hold(world):
    def has_new_key():
        return all(host.path(KEY).read_bytes() not in world.revoked_keys for host in world.members)

    world.require(6, "no member uses a revoked corosync key", has_new_key, RETURN_S)
    host = world.pick(world.members)
    for what, headers in list(world.revoked_credentials.items())[-6:]:
        world.require(6, f"{host} refuses {what}", lambda headers=headers: host.status_with(headers) == 401, 5)
    if world.revoked_join_tokens:
        rows = world.require(2, f"{host} lists the join tokens", lambda: [host.get("/cluster/config/tokens")], RETURN_S)
        if valid := world.revoked_join_tokens & {row["name"] for row in rows[0] if row["state"] == "good"}:
            raise Violation(6, f"the revoked join token {min(valid)} is valid")


def nothing_disappeared(world, files):
    for vmid, path in (*facts.volumes_in(world.site, files), *((vmid, path) for path, vmid in world.backups.items())):
        if not path.exists():
            raise Violation(7, f"{path.name} of guest {vmid} is gone")
