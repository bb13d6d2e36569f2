"""Architecture: code that writes a guest's config passes the admission check first, or is listed here with a reason."""

import ast
import re
from functools import cache

from tests.sources import below, name_of, parsed

# Everything that stores a config which its caller supplies or edits.
WRITES = re.compile(
    r"files\.(create|change|change_two|hand_over|commit)$|addresses\.commit$|guest_lifecycle\.(created|restored)$"
    r"|^written$|(provisioning|guests)\.(claim|reserve)$|volumes\.commit$|rule\.begin$"
)
OTHER_FILES = ("cluster/node/backup/jobs/",)  # whose `files` are not guest configs
EXEMPT = {
    "the means of writing, whose callers this test checks": """
        guests/config/files.change guests/config/files.change_two guests/config/files.commit guests/config/files.create
        guests/config/files.hand_over guests/config/files.remove guests/operations.lock guests/operations.locked
        guests/lifecycle/provisioning.claim guests/lifecycle/provisioning.reserve containers/volumes.commit
        containers/volumes.locked
    """,
    "changes only the lock or the record of an operation": """
        backup/locks.locked backup/locks.note backup/locks.release containers/volumes.copy_moment
        containers/volumes.frozen guests/handlers/config_handlers.unlock guests/volumes/live_copies.hold_moment
        guests/volumes/live_copies.mirror guests/operations.reading guests/operations.settle migration/restart.send
    """,
    "finishes or undoes an admitted operation": """
        containers/volumes.settle guests/lifecycle/disk_moves.settle guests/runtime/hibernation.discard
        guests/runtime/hibernation.finish guests/runtime/hibernation.leave guests/lifecycle/snapshots.go_back
        migration/arrival.expect migration/arrival.take_up migration/departure.settle migration/restart.settle
    """,
    "applies pending changes, which were admitted": """
        containers/power.end containers/power.power_on containers/power.start guests/runtime/cloud_init.renew
        guests/runtime/launcher.power_on guests/runtime/pending_changes.apply
        guests/runtime/pending_changes.apply_if_stopped
        guests/runtime/start_rule.begin guests/runtime/start_rule.watch
    """,
    "copies, marks or deletes what the guest has, and adds no setting": """
        containers/provisioning.make_template containers/snapshots.delete containers/snapshots.take
        guests/lifecycle/deleted.delete guests/lifecycle/deleted.discard guests/lifecycle/base_images.finish
        guests/lifecycle/base_images.convert_new
        guests/lifecycle/provisioning.make_template guests/lifecycle/snapshots.delete
        guests/lifecycle/snapshots.describe guests/lifecycle/snapshots.forget guests/lifecycle/snapshots.take
    """,
    "only for root@pam": """
        containers/file_system_handlers.mount containers/file_system_handlers.unmount guests/lifecycle/adoption.convert
        guests/handlers/inspection_handlers.rescan_containers guests/handlers/inspection_handlers.rescan_vms
        backup/missing_disk_handlers.recover
    """,
    "failover, which no user requests": """
        availability/actions.perform replication/takeover.release replication/takeover.take_over
    """,
}
# The other way to write a config is to build its path.
KNOW_THE_PATH = {
    "cluster/availability/files.py": "only reads configs",
    "cluster/availability/master_role.py": "failover",
    "cluster/node/guests/lifecycle/deleted.py": "the trash",
    "cluster/node/guests/config/files.py": "see WRITES",
    "cluster/node/store/default_layout.py": "only creates the directories",
    "cluster/store_files/guest_lifecycle.py": "see WRITES",
}


@cache
def calls():
    """By module and function, the names that it uses, including those in its closures."""
    found = {}
    for path in below("cluster/node"):
        if name_of(path).startswith(OTHER_FILES):
            continue
        module = found[name_of(path).removeprefix("cluster/node/").removesuffix(".py")] = {}
        for top in parsed(path).body:
            for each in top.body if isinstance(top, ast.ClassDef) else [top]:
                if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef):
                    name = each.name if each is top else f"self.{each.name}"
                    module.setdefault(name, set()).update(filter(None, map(_used, ast.walk(each))))
    return found


def _used(node):
    if isinstance(node, ast.keyword) and node.arg == "prepare":  # edits the config while it is being locked
        return "files.change"
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
        return node.func.id
    return ast.unparse(node) if isinstance(node, ast.Attribute) else None


def reachable(module, function):
    names, left = set(), [function]
    while left:
        new = module.get(left.pop(), set()) - names
        names |= new
        left += new
    return names


def test_a_guests_config_is_written_only_after_the_admission_check():
    unchecked = set()
    for name, module in calls().items():
        for function in (each for each in module if not each.startswith(("_", "self._"))):
            names = reachable(module, function)
            if any(map(WRITES.search, names)) and not any("admission.admit" in each for each in names):
                unchecked.add(f"{name}.{function.removeprefix('self.')}")
    assert sorted(unchecked) == sorted(" ".join(EXEMPT.values()).split())


def test_few_modules_that_write_to_the_store_know_the_path_of_a_config():
    knows = re.compile(
        r"(kind|Kind\.\w+)\.folder|qemu-server|\bconfig_path\(|config\.files import .*\bpath_of|found\.path|\.guests\["
    )
    texts = {name_of(path): path.read_text() for path in below("cluster")}
    found = {name for name, text in texts.items() if knows.search(text) and re.search(r"\b(Write|Rename)\(", text)}
    assert sorted(found) == sorted(KNOW_THE_PATH)


def test_only_the_operation_runner_locks_a_guest():
    locking = {name for name, module in calls().items() if any("unfinished.begin" in each for each in module.values())}
    assert locking == {
        "guests/operations",
        "guests/lifecycle/provisioning",  # a new guest is created with its lock
        "guests/lifecycle/disk_moves",  # updates the record of its own operation
        "migration/departure",  # locks and reserves the target in one change, under the runner's mutex
    }
