"""The request that each command line sends."""

import pytest

from cluster.cli.serial_terminal import control_key
from cluster.errors import InvalidInput
from tests.cli.scripted import run

RESPONSES = {
    "status": {"cluster": {"local_node": "alpha"}},
    "GET /cluster/status": [{"name": "beta"}, {"name": "alpha", "local": 1}],
    "GET /access/tfa/a@pve": [{"id": "t1"}],
    "POST ~/qemu": None,
}
# The last request of each line. Nothing after the arrow means that the line is refused before any request.
LINES = """
qm shutdown 100 --forceStop -> POST ~/qemu/100/status/shutdown forceStop=True
qm reset 100 -> POST ~/qemu/100/status/reset
qm reboot 100 -> POST ~/qemu/100/status/reboot
qm rollback 100 old -> POST ~/qemu/100/snapshot/old/rollback
qm delsnapshot 100 old -> DELETE ~/qemu/100/snapshot/old
qm migrate 100 beta --online -> POST ~/qemu/100/migrate online=True target=beta
qm move-disk 100 scsi0 nas -> POST ~/qemu/100/move_disk disk=scsi0 storage=nas
qm set 100 --scsi1 a:0,import-from=/x -> POST ~/qemu/100/config scsi1=a:0,import-from=/x
qm importdisk 100 /a,b nas --target-disk scsi1 ->
qm importdisk 100 /a nas --target-disk ide0 --format raw -> POST ~/qemu/100/config ide0=nas:0,import-from=/a,format=raw
qm create 100 --ha-managed --start -> POST ~/qemu ha-managed=True start=True vmid=100
qm guest passwd 100 ann --crypted -> agent.set-password crypted=True password=typed username=ann vmid=100
qm start 99 ->
qmrestore nas:backup/a 100 --ha-managed -> POST ~/qemu archive=nas:backup/a ha-managed=True vmid=100
pct restore 100 nas:backup/a -> POST ~/lxc ostemplate=nas:backup/a restore=True vmid=100
pct create 100 nas:a --password - -> POST ~/lxc ostemplate=nas:a password=typed vmid=100
pct stop 100 -> POST ~/lxc/100/status/stop
pct shutdown 100 -> POST ~/lxc/100/status/shutdown
pct suspend 100 -> POST ~/lxc/100/status/suspend
pct resume 100 -> POST ~/lxc/100/status/resume
pct fstrim 100 --ignore-mountpoints -> container.fstrim ignore_mountpoints=True vmid=100
pct pull 100 /a /b --perms 0648 ->
vzdump 100 101 --remove 0 -> backup.run values={'remove': '0', 'vmid': '100,101'}
vzdump --exclude-path /a --exclude-path /b -> backup.run values={'exclude-path': '/a\\n/b'}
pvesm free nas:iso/a.iso -> DELETE ~/storage/nas/content/nas:iso/a.iso
pvesm remove nas -> DELETE /storage/nas
pvesm remove nas/x ->
pvesm set nas --disable -> PUT /storage/nas disable=True
pvesm alloc nas 100 a.raw 4G -> POST ~/storage/nas/content filename=a.raw size=4G vmid=100
pvesm prune-backups a --keep-last 2 --keep-all 0 -> DELETE ~/storage/a/prunebackups prune-backups=keep-last=2,keep-all=0
pvesm prune-backups a --dry-run -> GET ~/storage/a/prunebackups
pveam remove nas:iso/a.iso ->
pveam remove nas:vztmpl/a -> DELETE ~/storage/nas/content/nas:vztmpl/a
pveam list nas -> GET ~/storage/nas/content content=vztmpl
pvesr disable 100-0 -> PUT /cluster/replication/100-0 disable=True
pvesr enable 100-0 -> PUT /cluster/replication/100-0 disable=False
pvesr update 100-0 --rate '' --delete comment -> PUT /cluster/replication/100-0 delete=['comment', 'rate']
pvesr create-local-job 100-0 beta --rate '' -> POST /cluster/replication id=100-0 target=beta type=local
pveum aclmod /vms --roles R -> PUT /access/acl delete=False path=/vms roles=['R']
pveum acldel /vms --roles R -> PUT /access/acl delete=True path=/vms roles=['R']
pveum usermod a@pve --enable 0 -> PUT /access/users/a@pve enable=False
pveum pool delete a/b -> DELETE /pools poolid=a/b
pveum user token remove a@pve ci -> DELETE /access/users/a@pve/token/ci
pveum user token permissions a@pve ci -> GET /access/permissions userid=a@pve!ci
pveum user tfa delete a@pve -> DELETE /access/tfa/a@pve/t1
pveum user tfa delete a@pve --id t2 -> DELETE /access/tfa/a@pve/t2
pveum passwd a@pve -> PUT /access/password password=typed userid=a@pve
pvenode stopall -> POST ~/stopall
pvenode task log U -> GET ~/tasks/U/log limit=0
pvenode acme cert order -> POST ~/certificates/acme/certificate
pvenode acme cert renew -> PUT ~/certificates/acme/certificate
pvenode acme account deactivate -> DELETE /cluster/acme/account/default
pvenode acme account update other -> PUT /cluster/acme/account/other
pveceph mds create -> POST ~/ceph/mds/alpha
pveceph destroymon beta -> DELETE ~/ceph/mon/beta
pveceph fs create -> POST ~/ceph/fs/cephfs
pveceph retire-node beta --dry-run -> POST /cluster/ceph/retire-node/review name=beta
pveceph replace-disk 3 d -> POST /cluster/ceph/replace-disk disk=d osdid=3
pveceph operation cancel -> PUT /cluster/ceph/operation command=cancel
ha-manager relocate vm:100 beta -> POST /cluster/ha/resources/vm:100/relocate node=beta
ha-manager crm-command stop vm:100 30 -> ha.command command=stop subject=vm:100 timeout_s=30
ha-manager crm-command node-maintenance disable b -> ha.command command=disable-node-maintenance subject=b timeout_s=0
ha-manager crm-command node-is-off b -> ha.command command=node-is-off subject=b timeout_s=0
pve-firewall restart -> firewall.ruleset reload=True
pve-firewall simulate --sport 65536 ->
pve-firewall simulate --from ct101 --dport 22 -> firewall.reach dport=22 proto=tcp receiver=alpha  sender=101
pvecm events --since 1 --until 2 --node b -> flight.events form= limit=50 nodes=['b'] since_s=1 until_s=2
pvecm expected 1 --force --lasts-s 90 -> cluster.set-expected expected=1 force=True lasts_s=90
pvecm expected 1 --dry-run -> cluster.plan-expected expected=1
pvecm links set --link7 remove --confirm-s 30 -> cluster.change-links at_once=False confirm_s=30 links={7: 'remove'}
pvecm links repair --link0 a=b --dry-run -> cluster.repair-links dry_run=True links={0: 'a=b'}
pvecm links confirm -> cluster.confirm-links
pvecm links revert -> cluster.revert-links
pvecm delnode b --retire-ceph -> cluster.remove-node evacuate=False gone=False node=b retire_ceph=True task=True
pvecm leave --even-if-alive -> cluster.leave even_if_alive=True force=False
pvecm undo join --force -> cluster.undo-join force=True
pvecm undo removal b --dry-run -> cluster.plan-undo-removal node=b
pvecm rename node a b -> cluster.rename name=b node=a
pvecm acceptance-test --nodes a,b --reset b --dry-run -> acceptance.plan nodes=['a', 'b'] reset=b
pvecm rotate-keys --dry-run -> cluster.plan-key-rotation
pvecm qdevice remove --dry-run -> cluster.plan-witness remove=True
pvecm qdevice setup 192.0.2.9 ->
pvecm token create t --uses 2 --hours 5 -> join-token.create hours=5 name=t uses=2
pvecm token revoke t --dry-run -> join-token.list
pvecm leftovers remove --dry-run -> cluster.check
pvecm store show a@b@7 -> store.show path=a@b revision=7
"""


def test_each_command_line_sends_its_request():
    expected = {line: sent.strip() for line, sent in (each.split(" ->") for each in LINES.strip().splitlines())}
    assert {line: "".join(run(line, RESPONSES).sent[-1:]).strip() for line in expected} == expected


def test_an_escape_key_is_a_control_character():
    assert {control_key(each) for each in ("^O", "^o", "0x0f", "15")} == {(b"\x0f", "Ctrl+O")}
    assert control_key("31") == (b"\x1f", "Ctrl+_")
    with pytest.raises(InvalidInput):
        control_key("32")
