"""Each parameter of an API call reaches its own field of the request to the daemon, with the documented default."""

import re

import msgspec
import pytest

from cluster.errors import InvalidInput
from cluster.secret import Secret
from tests.api.handlers import handle
from tests.cast import ALICE

# CALL => the request's type and its fields that are not empty | options, each of which is tried alone.
# An option is PARAMETER[=VALUE][>FIELD[=RESULT]]. VALUE defaults to 1, FIELD to PARAMETER and RESULT to VALUE.
# `>-FIELD` means that the field becomes empty, and `>` alone that nothing changes.
GUESTS = """
POST ~vm/status/start => StartGuest vmid=100 | timeout=7>timeout_s skiplock>skip_lock machine=q35
    force-cpu=host>force_cpu
POST ~ct/status/start => StartGuest vmid=100 | timeout=7>timeout_s skiplock>skip_lock debug
POST ~vm/status/stop => EndGuest vmid=100 how=stop | timeout=7>timeout_s skiplock>skip_lock keepActive>
    overrule-shutdown>overrule_shutdown
POST ~vm/status/shutdown => EndGuest vmid=100 how=shutdown | timeout=7>timeout_s skiplock>skip_lock forceStop>force
    keepActive>
POST ~vm/status/reboot => EndGuest vmid=100 how=reboot | timeout=7>timeout_s
POST ~vm/status/reset => EndGuest vmid=100 how=reset | skiplock>skip_lock
POST ~vm/status/suspend => SuspendGuest vmid=100 | todisk>to_disk statestorage=nas>storage skiplock>skip_lock
POST ~vm/status/resume => ResumeGuest vmid=100 | skiplock>skip_lock nocheck>
POST ~/startall => StartGuests workers=1 | vms=101,102>vmids force max-workers=3>workers
POST ~/stopall => EndGuests timeout_s=180 force=1 workers=1 | vms=101,102>vmids timeout=7>timeout_s
    force-stop=0>-force max-workers=3>workers
POST ~/qemu => CreateGuest | vmid=101 start pool=lab bwlimit=9>limit_kib_s cores=2>values.cores onboot=0>values.onboot
    live-restore>
POST ~/qemu scsi0=nas:0,import-from=x => CreateGuest values.scsi0=nas:0,import-from=x | live-restore>start
POST ~/qemu ha-managed=1 => DeployVm ha=1 | vmid=101 start pool=lab bwlimit=9>limit_kib_s cores=2>values.cores
POST ~/qemu archive=nas:a => RestoreBackup volume=nas:a type=qemu | vmid=101 storage=ssd force unique start pool=lab
    live-restore>live ha-managed>ha bwlimit=9>limit_kib_s cores=2>values.cores
POST ~/lxc ostemplate=nas:a restore=1 => RestoreBackup volume=nas:a type=lxc | ignore-unpack-errors>ignore_errors
    ha-managed>ha
POST ~/lxc ostemplate=nas:t => CreateContainer template=nas:t storage=local | vmid=101 storage=ssd password=secret
    ssh-public-keys=k>ssh_keys start bwlimit=9>limit_kib_s pool=lab ha-managed>ha hostname=web>values.hostname
PUT ~vm/config cores=2 => ChangeGuest vmid=100 set.cores=2 type=qemu | delete=net0,net1 revert=memory digest=abc force
    skiplock>skip_lock delete=lock
PUT ~vm/config delete=lock => UnlockGuest vmid=100 | digest=abc
POST ~vm/config revert=cores => ChangeGuest vmid=100 revert=cores background=1 type=qemu
PUT ~vm/unlink idlist=scsi1,scsi2 => ChangeGuest vmid=100 delete=scsi1,scsi2 | force
POST ~vm/clone => CloneGuest vmid=100 | newid=101 name=web description=x full full=0 storage=ssd format=raw pool=lab
    snapname=old>snapshot target=beta bwlimit=9>limit_kib_s
POST ~ct/clone => CloneGuest vmid=100 | hostname=web>name
POST ~vm/deploy => DeployVm template=100 | newid=101>vmid storage=ssd target=beta pool=lab disk-size=9G>disk_size start
    ha-managed>ha cores=2>values.cores
POST ~vm/template => MakeTemplate vmid=100 | disk=scsi1
DELETE ~vm => DestroyGuest vmid=100 | purge for-good>for_good skiplock>skip_lock destroy-unreferenced-disks>unreferenced
DELETE ~ct => DestroyGuest vmid=100 | purge for-good>for_good force destroy-unreferenced-disks>unreferenced
POST ~/deleted-guests/100/restore => RestoreGuest vmid=100
DELETE ~/deleted-guests/100 => PurgeGuest vmid=100
PUT ~vm/resize disk=scsi0 size=9G => ResizeDisk vmid=100 disk=scsi0 size=9G | digest=abc skiplock>skip_lock
POST ~vm/move_disk disk=scsi0 storage=ssd => MoveDisk vmid=100 disk=scsi0 storage=ssd | format=raw delete digest=abc
    bwlimit=9>limit_kib_s
POST ~ct/move_volume volume=mp0 target-vmid=101 => MoveDisk vmid=100 disk=mp0 other=101 | digest=abc
    target-volume=mp1>other_disk target-digest=abc>other_digest
GET ~vm/feature feature=clone => GuestFeature vmid=100 feature=clone | snapname=old>snapshot
GET ~vm/rrddata timeframe=day => GuestUsage vmid=100 frame=day | cf=MAX>maximum=1 cf=AVERAGE>
POST ~vm/snapshot snapname=old => TakeSnapshot vmid=100 name=old | description=x vmstate>memory
DELETE ~vm/snapshot/old => DeleteSnapshot vmid=100 name=old | force
POST ~vm/snapshot/old/rollback => RollBack vmid=100 name=old | start
GET ~vm/snapshot/old/config => GuestConfig vmid=100 snapshot=old
POST ~/delsnapshots snapshots=100:a:7,101:b => DeleteSnapshots snapshots=100,a,7,101,b,None
PUT /cluster/snapshot-schedules/s => UpdateSnapshotSchedule id=s | keep-daily=7>values.keep-daily all>values.all
    disable=0>values.disable= delete=pool>values.pool= digest=abc
POST ~vm/migrate target=beta => MigrateGuest vmid=100 target=beta shutdown_s=180 | online targetstorage=ssd>storages
    bwlimit=9>limit_kib_s migration_network=10.0.0.0/8>network migration_type=insecure>type force with-local-disks>
POST ~ct/migrate target=beta => MigrateGuest vmid=100 target=beta shutdown_s=180 | restart>online online>
    timeout=7>shutdown_s target-storage=ssd>storages bwlimit=9>limit_kib_s migration_type=insecure>type
    migration_network=10.0.0.0/8>network
POST ~/migrateall target=beta => MigrateGuests target=beta | vms=101>vmids maxworkers=2>workers max-workers=3>workers
GET ~/maintenance => PlanMaintenance | stopped restart
POST ~/maintenance => BeginMaintenance deadline_s=3600 | stopped restart max-workers=3>workers minutes=2>deadline_s=120
DELETE ~/maintenance => EndMaintenance bring_back=1 deadline_s=3600 | bring-back=0>-bring_back minutes=2>deadline_s=120
POST ~vm/agent/exec command=id => AgentExec vmid=100 command=id | input-data=abc>data=YWJj
POST ~vm/agent/file-write file=/a content=YWJj => AgentWriteFile vmid=100 file=/a data=WVdKag== | encode=0>data=YWJj
POST ~vm/termproxy => OfferConsole vmid=100 text=1 | serial=serial2
POST ~/foreign-guests uuid=u => AdoptGuest uuid=u | vmid=101
POST ~vm/convert => ConvertGuest vmid=100 storage=local | storage=ssd
"""
STORAGE = """
POST ~/storage/nas/content vmid=100 filename=a size=3 => VolumeAllocate storage=nas vmid=100 filename=a size=3072
    | size=3M>size=3145728 size=3G>size=3221225472 format=raw
GET ~/storage/nas/content => VolumeList storage=nas | content=iso vmid=100 references>check_references
PUT ~/storage/nas/content/nas:a => VolumeChange storage=nas volume=a | notes=x protected protected=0
DELETE ~/storage/nas/content/a => VolumeRemove storage=nas volume=a | delay=5>wait_s
GET ~/storage/nas/rrddata timeframe=day => StorageHistory storage=nas frame=day | cf=MAX>maximum=1
PUT /storage/nas => StorageChange storage=nas | delete=nodes,bwlimit digest=abc shared=0>settings.shared
    content=iso;backup>settings.content=iso,backup nodes=>delete=nodes
POST ~/storage/nas/download-url url=https://example.org/a content=iso filename=a.iso => Download storage=nas
    url=https://example.org/a content=iso filename=a.iso verify=1 | verify-certificates=0>-verify compression=gz
DELETE ~/disks/zfs/tank => DestroyPool name=tank | cleanup-config>cleanup_config cleanup-disks>cleanup_disks
POST ~/disks/zfs name=tank devices=/dev/sdb raidlevel=single => CreateZfsPool name=tank devices=/dev/sdb
    raidlevel=single ashift=12 compression=on | add_storage
GET ~/storage/nas/prunebackups => PlanPruning storage=nas | prune-backups=keep-last=3>keep type=lxc vmid=100
DELETE ~/storage/nas/prunebackups => Prune storage=nas | prune-backups=keep-last=3>keep type=lxc vmid=100
GET ~/storage/nas/file-restore/piece volume=a filepath=L2V0Yw== => BackupFileChunk volume=nas:a path=/etc | offset=9
    filepath=/var>path archive stream
POST ~/vzdump => BackUp | remove=0>values.remove all>values.all bwlimit=0>values.bwlimit job-id=j>values.job-id
POST ~/vzdump/drill vmid=100 => RunRestoreTest vmid=100 timeout_s=600 still_s=20 | volume=nas:a storage=ssd
    timeout=7>timeout_s still=7>still_s
POST ~vm/restore-disk archive=nas:a disk=scsi1 => RestoreDisk vmid=100 volume=nas:a disk=scsi1 | storage=ssd replace
POST /cluster/backup starttime=02:00 => AddBackupJob values.schedule=02:00 | id=j>job_id enabled=0>values.enabled
    dow=mon;fri>values.schedule=mon,fri_02:00 schedule=daily>values.schedule node=beta>values.node tag=db>values.tag
PUT /cluster/backup/j => ChangeBackupJob job_id=j | delete=pool,tag digest=abc repeat-missed>values.repeat-missed
GET /cluster/jobs/schedule-analyze schedule=daily => AnalyzeSchedule schedule=daily iterations=10 | starttime=9>after_s
PUT /cluster/replication/100-0 => ChangeReplication job=100-0 | delete=rate;comment>delete=rate,comment digest=abc
    rate=1.5>values.rate disable>values.disable skip_verify>values.skip_verify schedule=daily>values.schedule
DELETE /cluster/replication/100-0 => RemoveReplication job=100-0 | keep force>keep
POST ~/ceph/stop => ControlCephDaemons action=stop | service=osd.3 force
POST ~/ceph/osd/3/out => ChangeCephOsd osdid=3 action=out
POST ~/ceph/osd/3/in => ChangeCephOsd osdid=3 action=in
DELETE ~/ceph/osd/3 => DestroyCephOsd osdid=3 | cleanup
DELETE ~/ceph/mgr/a => DestroyCephService kind=mgr name=a
DELETE ~/ceph/mds/a => DestroyCephService kind=mds name=a
DELETE ~/ceph/pool/a => DestroyCephPool name=a remove_ecprofile=1 | force remove_storages
DELETE ~/ceph/fs/a => DestroyCephFs name=a | remove-storages>remove_storages remove-pools>remove_pools
POST ~/ceph/purge => PurgeCeph | logs crash force
PUT /cluster/ceph/flags => SetCephFlags | noout>flags.noout nodeep-scrub=0>flags.nodeep-scrub
GET /cluster/ceph/metadata => ReadCeph view=metadata | scope=versions>view
POST ~/ceph/restart-bulk service-type=osd => RestartCephDaemons service_type=osd local=1 timeout=600 set_noout=1
    | set-noout=0>-set_noout dry-run>dry_run force
"""
CLUSTER = """
POST /cluster/ha/resources sid=100 => ChangeResource sid=100 act=add purge=1 | type=ct>sid=ct:100
    max_restart=0>values.max_restart
PUT /cluster/ha/resources/vm:100 => ChangeResource sid=vm:100 act=change purge=1 | delete=group,comment digest=abc
DELETE /cluster/ha/resources/vm:100 => ChangeResource sid=vm:100 act=remove purge=1 | purge=0>-purge
POST /cluster/ha/resources/vm:100/migrate node=beta => MoveResource sid=vm:100 node=beta how=migrate
POST /cluster/ha/resources/vm:100/relocate node=beta => MoveResource sid=vm:100 node=beta how=relocate
POST /cluster/ha/status/disarm-ha resource-mode=ignore => Command command=disarm-ha subject=ignore
POST /cluster/ha/nodes/beta/maintenance => Command command=enable-node-maintenance subject=beta
DELETE /cluster/ha/nodes/beta/maintenance => Command command=disable-node-maintenance subject=beta
POST /cluster/ha/nodes/beta/is-off confirm=beta => Command command=node-is-off subject=beta
PUT /cluster/ha/fence-devices/beta agent=ipmi => ChangeFenceDevice node=beta agent=ipmi | options=a password=secret
GET /cluster/events => ClusterEvents limit=200 | kind=link>kinds node=beta>nodes since=7>since_s until=7>until_s
    limit=7 severity=error vmid=100 search=x activity
PUT /cluster/alerts/settings/smtp/mail => AlertSet type=smtp id=mail | mailfrom=a>properties.from disable=0>
    mailto=a>properties.to min-severity=info>properties.min-severity disable>properties.disable secret=x>value
PUT /cluster/alerts/settings/rule/node-cpu => AlertSet type=rule id=node-cpu | threshold=0>properties.threshold
PUT /cluster/config/links => ChangeLinks confirm_s=60 | link0=remove>links.0 link7=remove>links.7 at-once>at_once
PUT /cluster/config/expected expected=2 => SetExpected expected=2 lasts_s=600 | force lasts-s=7>lasts_s
POST /cluster/config/leave => LeaveCluster | force even-if-alive>even_if_alive evacuate
DELETE /cluster/config/nodes/beta => RemoveNode node=beta | gone-for-good>gone
POST /cluster/config/nodes/beta/removal => RemoveNode node=beta task=1 | gone-for-good>gone evacuate
    retire-ceph>retire_ceph
POST /cluster/config/tokens name=a => TokenCreate name=a uses=1 hours=3 | uses=7 hours=7
PUT /access/acl path=/vms roles=NoAccess => AclChange path=/vms roles=NoAccess propagate=1 | delete groups=a,b
POST /access/users/bob@pve/token/ci => TokenAdd userid=bob@pve tokenid=ci privsep=1 address=192.0.2.7 | expire=7
POST /access/domains/ldap/sync => RealmSync realm=ldap | dry-run>trial enable-new=0>options.enable-new
    scope=users>options.scope remove-vanished=acl>options.remove-vanished
GET ~/journal => HostJournal | lastentries=7>last since=7 until=7 startcursor=a>after endcursor=a>before
GET ~/syslog => HostJournal limit=50 | start=7 limit=7 service=corosync
PUT ~/config => SetNodeConfig node=alpha | startall-onboot-delay=0>values.startall-onboot-delay delete=acme>values.acme=
PUT ~/network => NetworkApply | timeout=60>confirm_s digest=abc
PUT ~/network dry-run=1 => NetworkCheck | digest=abc
DELETE ~/network/vmbr0 => InterfaceEdit action=delete iface=vmbr0 | dry-run>dry_run take-over=0>settings.take-over
POST ~/bridges bridge=vmbr0 port=eth0 => BridgeMake bridge=vmbr0 port=eth0 confirm_s=60
PUT /cluster/sdn/vnets/lan/ips zone=nat ip=10.0.0.5 => IpamChange action=update zone=nat vnet=lan ip=10.0.0.5 | mac=m
PUT ~vm/firewall/rules/2 => ChangeFirewall place=/vms/100 part=rules act=change item=2 address=192.0.2.7
    | anyway>-address trial=60>trial_s digest=abc delete=dport>values.dport= enable=0>values.enable
DELETE /cluster/firewall/ipset/lan/10.0.0.5 => ChangeFirewall place=/ part=entries act=remove section=lan item=10.0.0.5
    values.cidr=10.0.0.5 address=192.0.2.7
POST /cluster/firewall/groups group=new rename=old => ChangeFirewall place=/ part=groups act=change item=old
    values.name=new address=192.0.2.7
POST /cluster/firewall/trials => EndFirewallTrial place=/ keep=1 | place=/vms/100
DELETE /cluster/firewall/trials => EndFirewallTrial place=/ | place=/vms/100
GET /cluster/firewall/reach from=100 to=beta => ExplainReach sender=100 receiver=beta proto=tcp | dport=22
"""


class Sent(Exception):
    """Ends the handler at its first request."""


def stop_at(request):
    raise Sent(request)


def text(value):
    if isinstance(value, list | tuple):
        return ",".join(map(text, value))
    if isinstance(value, Secret):
        return value.reveal()
    return str(int(value) if isinstance(value, bool) else value).replace(" ", "_")


async def sent(monkeypatch, line):
    with pytest.raises(Sent) as raised:
        await handle(monkeypatch, line, stop_at)
    request, fields = raised.value.args[0], {}
    defaults = dict(zip(request.__struct_fields__[::-1], request.__struct_defaults__[::-1], strict=False))
    for name, value in msgspec.structs.asdict(request).items():
        if isinstance(value, dict):
            fields |= {f"{name}.{key}": text(each) for key, each in value.items()}
        elif value or (value is False and defaults.get(name, False) is None):  # where "no" differs from "not given"
            fields[name] = text(value)
    assert fields.pop("user") == ALICE, line
    return type(request).__name__, fields


@pytest.mark.parametrize("table", [GUESTS, STORAGE, CLUSTER], ids=["guests", "storage", "cluster"])
async def test_each_parameter_sets_its_own_field(monkeypatch, table):
    wrong = []
    for row in re.split(r"\n(?! )", table.strip()):
        line, rest = row.split(" => ")
        request, _bar, options = rest.partition("|")
        kind, *pairs = request.split()
        usual = dict(each.split("=", 1) for each in pairs)
        cases = {line: usual}
        for option in options.split():
            given, arrow, effect = option.partition(">")
            name, value = (given if "=" in given else f"{given}=1").split("=", 1)
            field, has_result, result = (effect if arrow else name).partition("=")
            fields = {key: each for key, each in usual.items() if f"-{key}" != field}
            if field and not field.startswith("-"):
                fields[field] = result if has_result else value
            cases[f"{line} {name}={value}"] = fields
        for call, fields in cases.items():
            if (found := await sent(monkeypatch, call)) != (kind, fields):
                wrong.append((call, found))
    assert wrong == []


async def test_contradictory_or_empty_selections_never_reach_the_daemon(monkeypatch):
    for line, field in {
        "POST ~/stopall vms=": "vms",
        "POST ~/startall vms=web": "vms",
        "POST ~vm/move_disk disk=scsi0": "storage",
        "POST ~vm/move_disk disk=scsi0 storage=ssd target-vmid=101": "storage",
        "POST ~/delsnapshots snapshots=100": "snapshots",
        "DELETE ~/storage/nas/content/ssd:a": "volume",
        "POST /cluster/ha/nodes/beta/is-off confirm=gamma": "confirm",
        "PUT ~/config acme=x delete=acme": "delete",
    }.items():
        with pytest.raises(InvalidInput) as raised:
            await handle(monkeypatch, line, stop_at)
        assert list(raised.value.fields) == [field], line
