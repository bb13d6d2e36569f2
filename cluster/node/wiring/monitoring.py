"""Constructs the services for metrics, alerts and the published cluster state."""

from __future__ import annotations

import time
from pathlib import Path

from cluster.node.alerts.crashes import Crashes
from cluster.node.alerts.heartbeat import Heartbeat
from cluster.node.alerts.watch import Alerting
from cluster.node.host.notes import HostNotes, lost_link_addresses
from cluster.node.host.raid import RaidWatch
from cluster.node.host.security_updates import SecurityUpdates
from cluster.node.host.system import RealSystem
from cluster.node.metric_servers.loader import MetricServers, Sources
from cluster.node.metrics.export_handlers import MetricsExport
from cluster.node.metrics.sampling import Sampling
from cluster.node.metrics.trends import TrendBoard
from cluster.node.options import Options
from cluster.node.status.collector import StateCollector
from cluster.node.wiring.administration import AdministrationServices


class MonitoringServices(AdministrationServices):
    def __init__(self, given: Options) -> None:
        super().__init__(given)
        options, store = self.options, self.local_store
        self.security_updates = SecurityUpdates(self.system)
        self.tasks.state_changed.connect(self.security_updates.on_task)
        self.crashes = Crashes(self.guests.files, self.guests.watcher.running, time.time)
        for host in (self.hypervisor, self.guests.containers.host):
            host.subscribe(self.crashes.on_event)
        self.sampling = Sampling(
            self.sender.send,
            lambda: self.timeline.recorder.newest,
            self.environment.sampler(self.guests.watcher.states),
            lambda: self.security_updates.values() | self.ceph_loader.memory_values(),
        )
        self.metrics_export = MetricsExport(self.publisher.current, self.guests.rows)
        self.board.sampled.connect(self.metrics_export.on_sample)
        sources = Sources(self.publisher.current, self.guests.rows, self.guests.watcher.balloons, self.storages.all)
        self.metric_servers = MetricServers(store, sources)
        self.host_notes = HostNotes(
            options.name,
            options.address,
            options.mount,
            self.mount.hidden,
            lost=lambda: lost_link_addresses(options, store),
            changed=self.refresh.soon,
        )
        is_real = isinstance(self.system, RealSystem)
        self.raid = RaidWatch(options.name, Path("/") if is_real else options.state_dir / "simulated-root")
        self.alerting = Alerting(
            options,
            store,
            self.board,
            self.sender.say,
            self.publisher.current,
            lambda: self.served.ends_s,
            self.timeline.recorder.record,
            self.refresh.soon,
            self.quorum.removal,
            self.snapshot_scheduler.is_unremedied,
            sources=(
                self.guests.strays.conditions,
                self.jobs.conditions,
                self.replication.conditions,
                self.availability.conditions,
                self.updates.driver.conditions,
                self.acme.conditions,
                self.raid.conditions,
                self.guest_disks.conditions,
                self.ceph_loader.conditions,
                self.crashes.conditions,
                self.snapshot_scheduler.conditions,
                self.metric_servers.conditions,
            ),
        )
        self.tasks.state_changed.connect(self.alerting.task)
        self.heartbeat = Heartbeat(self.alerting, self.quorum.leads, self.timeline.recorder.record)
        self.collector = StateCollector(
            engine=options.engine,
            store=store,
            board=self.board,
            view=self.view,
            announcer=self.announcer,
            trends=TrendBoard(self.archive, time.time),
            removed=self.removed,
            link_changes=self.link_changes,
            expected=self.expected,
            alerting=self.alerting,
            host_notes=self.host_notes,
            files=self.files,
            availability=self.availability,
            witness=self.witness,
            partitions=self.partitions,
            publisher=self.publisher,
        )
        self.collector.collected.connect(self.mount_backend.on_cluster_state)
        self.collector.collected.connect(self.timeline.shown)
        self.refresh.due.connect(self.collector.publish)
