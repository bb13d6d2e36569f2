"""Has a node's watchdog reset it while it runs a temporary HA guest, and times the failover and the reboot."""

from __future__ import annotations

import asyncio
import time

from cluster.availability.files import Files
from cluster.control.availability_requests import ChangeResource
from cluster.errors import Conflict, NoQuorum, PeerError, TaskFailed, Unavailable
from cluster.message import Message
from cluster.node.acceptance.messages import CheckReset, HasRebooted, ResetHost, Survey
from cluster.node.acceptance.run import Run
from cluster.node.acceptance.vm import Vm
from cluster.node.polling import poll

OFFLINE_S, FAILOVER_S, REBOOT_S, RETRY_S = 120, 600, 1200, 2
FIX_WATCHDOG = Message(
    "Enable the watchdog in the firmware, or set QUIRE_WATCHDOG in /etc/default/quire to another device."
)
FIX_FAILOVER = Message("Read the failover's events on the High Availability page.")
FIX_REBOOT = Message("Check the node's console, and that its firmware boots without a key press.")


async def try_failover(run: Run, node: str, storage: str, survey: Survey) -> None:
    finding = next((each for each in survey.findings if each["code"] == "watchdog" and each["advice"]), None)
    began_s = 0.0
    async with run.vm(node) as vm:
        async with run.check("watchdog", node, "", finding["advice"] if finding else FIX_WATCHDOG) as result:
            try:
                began_s = await _reset(run, vm, storage, survey.image)
            except Conflict:
                result["advice"] = Message("Run the test again.")
                raise
        if not began_s:
            return
        async with run.check("failover", node, storage, FIX_FAILOVER) as result:
            await _await_failover(Files(lambda: run.records.tree), vm, node)
            result["message"] = Message(
                "The guest ran on {target} with its data, {seconds} s after the watchdog was last fed.",
                target=vm.node,
                seconds=round(time.monotonic() - began_s),
            )
    async with run.check("reboot", node, "", FIX_REBOOT) as result:
        await _await_reboot(run, node)
        seconds = round(time.monotonic() - began_s)
        result["message"] = Message("The node was back online within {seconds} s.", seconds=seconds)


async def _reset(run: Run, vm: Vm, storage: str, image: str) -> float:
    """Returns the time at which the watchdog was last fed."""
    node = vm.node
    await vm.create(storage, image)
    await run.records.ask(ChangeResource(f"vm:{vm.vmid}", "add", {"failback": "0", "auto-rebalance": "0"}))
    await run.nodes.call(node, CheckReset(vm.vmid))
    for each in (await run.nodes.survey(node)).findings:  # some faults only show once the device is open
        if each["code"] == "watchdog" and each["severity"] != "ok":
            run.note("watchdog", node, "", "warning", each["sentence"], each["advice"] or FIX_WATCHDOG)
    began_s = time.monotonic()
    try:
        await run.nodes.call(node, ResetHost(vm.vmid))
    except PeerError:
        # A fast host may be back already, but then its guest has left.
        if not await poll(lambda: not _is_online(run, node) or vm.node != node, OFFLINE_S):
            raise
    return began_s


async def _await_failover(ha: Files, vm: Vm, node: str) -> None:
    def has_ended() -> bool:
        service = ha.status.service_status.get(f"vm:{vm.vmid}")
        return service is None or service.state == "error" or (service.node != node and bool(service.running))

    await poll(has_ended, FAILOVER_S)
    service = ha.status.service_status.get(f"vm:{vm.vmid}")
    if service is None or service.node == node or not service.running:
        reason = service.reason if service else ""
        raise TaskFailed(Message("HA did not start the VM on another node. {reason}", reason=reason))
    await vm.verify(rebooted=True)


async def _await_reboot(run: Run, node: str) -> None:
    """The node's web server may start later than its daemon."""
    end_s = time.monotonic() + REBOOT_S
    while await poll(lambda: _is_online(run, node), end_s - time.monotonic()) and time.monotonic() < end_s:
        try:
            if await run.nodes.call(node, HasRebooted()):
                return
            raise TaskFailed(Message("The node went offline, but did not reboot."))
        except (Unavailable, NoQuorum):
            await asyncio.sleep(RETRY_S)
    raise TaskFailed(Message("The node did not return within {seconds} s.", seconds=REBOOT_S))


def _is_online(run: Run, node: str) -> bool:
    state = run.records.state().node(node)
    return bool(state and state.online)
