"""The checks, one after the other. Each has a new VM, so that a failure points at one object."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from cluster.acceptance import plan
from cluster.access.names import ROOT
from cluster.control.backup_requests import BackUp, RestoreBackup, RunRestoreTest
from cluster.control.guest_requests import EndGuest
from cluster.control.migration_requests import MigrateGuest
from cluster.control.network_test_requests import RunNetworkTest
from cluster.control.storage_requests import StorageStatus
from cluster.control.task_requests import ClusterTasks
from cluster.errors import QuireError, TaskFailed
from cluster.message import Message, joined, listed
from cluster.node.acceptance.failover import try_failover
from cluster.node.acceptance.messages import ListBackups, Survey
from cluster.node.acceptance.run import Run
from cluster.storage.definition import REPOSITORY, Storage

# They override vzdump.conf, whose hook script, mail and retention are meant for real backups.
BACKUP_OPTIONS = {
    "mode": "snapshot", "remove": "0", "prune-backups": "keep-all=1", "protected": "0", "stop": "0", "lockwait": "1",
    "script": "/bin/true", "notification-mode": "notification-system", "notes-template": "Acceptance test",
}  # fmt: skip
FIX_NODE = Message("Run pvecm check on the node, and fix what it reports.")
FIX_STORAGE = Message("Check that the storage is reachable from the node, is writable and has free space.")
FIX_BRIDGE = Message("Check the cable, and compare the bridge with its settings on the node's Network page.")
FIX_MIGRATION = Message("Check the migration network, and read the log of the migration task.")
NO_STORAGE = Message("The node has no working storage for VM disks.")


class Checks:
    """`storages` are the selected ones. With `are_named`, the user has listed them."""

    def __init__(self, run: Run, storages: Mapping[str, Storage], *, are_named: bool) -> None:
        self._run, self._storages, self._are_named = run, storages, are_named
        self._surveys: dict[str, Survey] = {}
        self._working: dict[str, list[str]] = {}  # by node, the storages on which the guest ran

    async def run(self, nodes: Sequence[str], reset: str) -> None:
        for node in nodes:
            await self._survey(node)
        self._run.planned = 1 + 3 * bool(reset) + sum(map(self._count, self._surveys))
        await self._test_network()
        for node in self._surveys:
            await self._test_node(node)
        await self._test_migrations()
        if reset:
            await self._test_reset(reset)

    def _count(self, node: str) -> int:
        per_storage = 2 if len(self._surveys) > 1 else 1
        storages = per_storage * len(self._offered(node, "images")) + len(self._offered(node, "backup"))
        return 1 + storages + len(self._surveys[node].bridges)

    def _offered(self, node: str, content: str) -> list[StorageStatus]:
        rows = (each for each in self._surveys[node].storages if each["enabled"] and each["here"])
        return [each for each in rows if each["storage"] in self._storages and content in each["content"].split(",")]

    async def _survey(self, node: str) -> None:
        run, state = self._run, self._run.records.state().node(node)
        if state and (obstacle := plan.node_obstacle(state, run.records.state().engine)):
            return run.note("host", node, "", *obstacle)
        async with run.check("host", node, "", FIX_NODE) as result:
            survey = self._surveys[node] = await run.nodes.survey(node)
            run.record["hosts"][node] = survey.description
            result["message"] = joined(
                each["sentence"] for each in survey.findings if (each["code"], each["severity"]) == ("watchdog", "ok")
            )
            if state and state.simulates:
                result["status"] = "warning"
                result["message"] = Message("The node simulates its guests, so the results prove nothing about it.")
        for each in self._surveys[node].findings if node in self._surveys else ():
            is_repeated = each["code"] == "kvm" or (not each["node"] and len(self._surveys) > 1)
            is_fallback = (each["code"], each["severity"]) == ("watchdog", "info")
            if (each["severity"] == "warning" or is_fallback) and not is_repeated:
                run.note(
                    "host",
                    each["node"],
                    each["code"],
                    "warning",
                    joined([each["sentence"], each["why"]]),
                    each["advice"],
                )
        return None

    async def _test_network(self) -> None:
        run = self._run
        if len(self._surveys) < 2:
            return run.note("network", "", "", "skipped", Message("This needs a second node."))
        await run.announce("network", "")
        try:
            found = await run.records.ask(RunNetworkTest(ROOT))
        except QuireError as error:
            return run.note("network", "", "", "error", error.message, Message("Run the test again."))
        for each in found["networks"]:
            at_fault = listed([node for node, state in each["nodes"].items() if state != "ok"], 5)
            run.note("network", at_fault, each["name"], each["status"], each["message"])
        for warning in (each for each in found["warnings"] if each["node"] in self._surveys):
            is_untested = warning["node"] not in found["nodes"]
            run.note("network", warning["node"], "", "error" if is_untested else "warning", warning["message"])
        return None

    async def _test_node(self, node: str) -> None:
        run, survey, working = self._run, self._surveys[node], self._working.setdefault(node, [])
        if not await self._test_kvm(node):
            return
        for storage in self._offered(node, "images"):
            async with run.check("storage", node, storage["storage"], FIX_STORAGE):
                _require_active(storage)
                async with run.vm(node) as vm:
                    await vm.create(storage["storage"], survey.image)
                working.append(storage["storage"])
        if not self._offered(node, "images"):
            run.note("storage", node, "", "error", NO_STORAGE, Message("Select a storage that allows disk images."))
        for bridge, problem in survey.bridges.items():
            async with run.check("bridge", node, bridge, FIX_BRIDGE) as result:
                if problem:
                    raise TaskFailed(problem)
                if not working:
                    result["status"], result["message"] = "skipped", NO_STORAGE
                    continue
                async with run.vm(node) as vm:
                    await vm.create(working[0], survey.image, net0=f"virtio,bridge={bridge},link_down=1")
        if not survey.bridges:
            advice = Message("Create one on the node's Network page.")
            run.note("bridge", node, "", "warning", Message("The node has no bridge for guests."), advice)
        for storage in self._offered(node, "backup"):
            await self._test_backup(node, storage)
        if not self._offered(node, "backup"):
            run.note("backup", node, "", "skipped", Message("No selected storage allows backups."))

    async def _test_kvm(self, node: str) -> bool:
        """Returns whether VMs start at all."""
        survey, has_started = self._surveys[node], False
        async with self._run.check("kvm", node, "", FIX_NODE) as result:
            async with self._run.vm(node) as vm:
                await vm.create()
            has_started = True
            if not survey.has_kvm:
                finding = next((each for each in survey.findings if each["code"] == "kvm" and each["advice"]), None)
                result["status"] = "warning" if survey.expects_emulation else "error"
                result["message"] = finding["sentence"] if finding else Message("The VM ran without KVM.")
                result["advice"] = finding["advice"] if finding else FIX_NODE
        return has_started

    async def _test_backup(self, node: str, storage: StorageStatus) -> None:
        run, name = self._run, storage["storage"]
        if reason := await self._backup_obstacle(node, name):
            return run.note("backup", node, name, "skipped", reason)
        async with run.check("backup", node, name, FIX_STORAGE):
            _require_active(storage)
            disks = self._working[node][0]
            async with run.vm(node, backup_storage=name) as vm:
                await vm.create(disks, self._surveys[node].image, vga="std")  # a restore test needs a screen
                await vm.request(BackUp({**BACKUP_OPTIONS, "vmid": str(vm.vmid), "storage": name}))
                if not (volumes := await run.nodes.call(node, ListBackups(vm.vmid, name))):
                    raise TaskFailed(Message("The storage does not list the new backup."))
                saved = vm.seed
                await vm.write()  # a restore that changes nothing must not pass
                await vm.request(EndGuest(vm.vmid, "stop"))
                await vm.request(RunRestoreTest(vm.vmid, volumes[0], disks, timeout_s=60, still_s=1))
                await vm.request(RestoreBackup(volumes[0], "qemu", vm.vmid, storage=disks, force=True, start=True))
                vm.seed = saved
                await vm.verify(rebooted=True)
        return None

    async def _backup_obstacle(self, node: str, storage: str) -> str:
        if not self._working[node]:
            return NO_STORAGE
        if REPOSITORY in self._storages[storage].properties and not self._are_named:
            return Message("Deleting a backup locks and prunes the restic repository. Select the storage to test it.")
        tasks = await self._run.records.ask(ClusterTasks())
        if any(each.node == node and each.type in ("vzdump", "vzdrill") and not each.end_time_s for each in tasks):
            return Message("A backup or restore test is running on the node. Run the test again afterwards.")
        return ""

    async def _test_migrations(self) -> None:
        run = self._run
        routes = [(name, *pair) for name in self._storages for pair in plan.ring(self._nodes_with(name))]
        for storage, source, target in routes:
            subject = Message("to {target} with {storage}", target=target, storage=storage)
            async with run.check("migration", source, subject, FIX_MIGRATION), run.vm(source) as vm:
                await vm.create(storage, self._surveys[source].image)
                await vm.request(MigrateGuest(vm.vmid, target, online=True))
                await vm.verify(rebooted=False)
                await vm.write()
        sources = {source for _, source, _ in routes}
        for node in (each for each in self._surveys if each not in sources):
            run.note("migration", node, "", "skipped", Message("This needs a second node with the same storage."))

    async def _test_reset(self, node: str) -> None:
        shared = (each for each in self._working.get(node, ()) if self._storages[each].shared)
        if storage := next((each for each in shared if len(self._nodes_with(each)) > 1), None):
            await try_failover(self._run, node, storage, self._surveys[node])
        else:
            message = Message("No shared storage works on this node and on another one, so it was not reset.")
            self._run.note("watchdog", node, "", "error", message, Message("Fix the other failures first."))

    def _nodes_with(self, storage: str) -> list[str]:
        return [node for node, working in self._working.items() if storage in working]


def _require_active(storage: StorageStatus) -> None:
    if not storage["active"]:
        raise TaskFailed(storage["reason"])
