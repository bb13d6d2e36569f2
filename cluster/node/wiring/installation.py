"""Constructs the services for a host's first boot and its reinstallation."""

from __future__ import annotations

from pathlib import Path

from cluster.membership.workflow.clock import SystemClock
from cluster.node.host.system import RealSystem
from cluster.node.installation.enrolment import Enrolment
from cluster.node.installation.first_boot import FirstBoot
from cluster.node.installation.host import InstalledHost, SimulatedInstalledHost
from cluster.node.installation.recorder import HostRecorder
from cluster.node.installation.reinstall_guard import ReinstallGuard
from cluster.node.installation.remaining import RemainingSteps
from cluster.node.options import Options
from cluster.node.wiring.monitoring import MonitoringServices


class InstallationServices(MonitoringServices):
    def __init__(self, given: Options) -> None:
        super().__init__(given)
        options, store, network = self.options, self.local_store, self.host_network
        is_real = isinstance(self.system, RealSystem)
        simulated = SimulatedInstalledHost(options.state_dir / "simulated-root", options.simulated_hardware)
        host = InstalledHost(Path("/")) if is_real else simulated
        self.host_recorder = HostRecorder(
            options.name, store, network, self.system, host, self.storages, self.workflow_running, owns_host=is_real
        )
        self.tasks.state_changed.connect(self.host_recorder.on_task)
        self.reinstall_guard = ReinstallGuard(options.name, store, host, self.host_recorder)
        store.committed.connect(lambda _changes, _whole: self.reinstall_guard.committed())
        self.first_boot = FirstBoot(
            options=options,
            store=store,
            is_writable=self.quorum.is_present,
            directory=self.access.directory,
            tasks=self.tasks,
            network=network,
            host=host,
            enrolment=Enrolment(options.name, self.workflows, self.tasks, SystemClock()),
            recorder=self.host_recorder,
            remaining=RemainingSteps(options.state_dir, host),
        )
        self.workflows.joining.connect(self.first_boot.attach_disks)
        self.workflows.entered.connect(self.first_boot.after_entering)
        self.host_notes.sources.append(self.first_boot.notes)
