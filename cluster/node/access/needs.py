"""What each request needs its `user` to be allowed, checked in the daemon whatever the site has checked before.

`check` is asked before every handler. A request that is neither here nor in `OPEN` is refused: what is added without a
word about who may is for nobody. Handlers narrow further what depends on the thing itself, a list's rows say.
"""

from __future__ import annotations

from typing import Any

from cluster.access.names import ROOT, clean_path, realm_of, split_token
from cluster.control import access_requests as ask
from cluster.control import alert_requests as alert
from cluster.control import (
    check_requests,
    host_requests,
    membership_requests,
    network_requests,
    node_requests,
    realm_requests,
    session_requests,
    status_requests,
    store_requests,
    task_requests,
)
from cluster.control import check_requests as looking
from cluster.control import console_requests as consoles
from cluster.control import container_requests as containers
from cluster.control import event_requests as events
from cluster.control import firewall_requests as firewalls
from cluster.control import guest_requests as guests
from cluster.control import link_requests as paths
from cluster.control import migration_requests as moving
from cluster.control import node_requests as machines
from cluster.control import storage_requests as storing
from cluster.control import token_requests as joining
from cluster.control import what_if_requests as ahead
from cluster.control import witness_requests as witnessing
from cluster.control.request import Request
from cluster.errors import Forbidden
from cluster.guests.migration import storage_map
from cluster.guests.privileges import ROOT_KEYS, privilege_for
from cluster.message import Message
from cluster.node.access.demands import Need, audit, known, on_guest, privilege, root
from cluster.node.access.rights import Rights
from cluster.node.availability import needs as of_availability
from cluster.node.backup import needs as of_backup
from cluster.node.backup.jobs import needs as of_jobs

GROUPS = "/access/groups"
OPTIONS = "datacenter.cfg"
SIFTED = (OPTIONS,)


def check(rights: Rights, request: Request) -> None:
    """Raises Forbidden, Unauthenticated."""
    need = NEEDS.get(type(request))
    if need is not None:
        need(rights, request)
    elif type(request) not in OPEN:
        raise Forbidden(Message("This request is not permitted."))


# --- kinds of needs ---------------------------------------------------------------------------------------------------


def store(rights: Rights, request: Any) -> None:
    if request.user != ROOT:
        raise Forbidden(f"Only {ROOT} may change the configuration.")


def _store_write(rights: Rights, request: store_requests.StoreWrite) -> None:
    """The options have a privilege of their own, as in Proxmox VE; every other file is power over everything."""
    if request.path == OPTIONS:
        rights.demand(request.user, "/", "Sys.Modify")
    else:
        store(rights, request)


def _store_read(rights: Rights, request: store_requests.StoreRead) -> None:
    """Every file tells of the whole cluster. Of `SIFTED` the site shows each user the rows that are for them."""
    known(rights, request)
    path = "/".join(part for part in request.path.split("/") if part)
    folder, _, rest = path.partition("/")
    if path in SIFTED:
        return
    if folder == "nodes" and rest.endswith("/config") and rest.count("/") == 1:
        rights.demand(request.user, f"/nodes/{rest.removesuffix('/config')}", "Sys.Audit")
    else:
        audit(rights, request)


def _node_change(rights: Rights, request: Any) -> None:
    rights.demand(request.user, f"/nodes/{request.node}", "Sys.Modify")


def no_token(rights: Rights, request: Any) -> None:
    """For what would let a token make itself more than it is."""
    known(rights, request)
    if "!" in request.user:
        raise Forbidden(Message("This action is not available to API tokens; sign in as a user."))


def over_user(rights: Rights, caller: str, user: str, *privileges: str) -> None:
    """One of `privileges` on all users, or on a group this user is in. root@pam's own affairs are root@pam's."""
    if user == ROOT and caller != ROOT:
        raise Forbidden(f"Only {ROOT} may do this to {ROOT}.")
    if not has_over(rights, caller, user, *privileges):
        raise Forbidden(
            Message("Permission check failed ({groups}, {names})", groups=GROUPS, names="|".join(privileges))
        )


def has_over(rights: Rights, caller: str, user: str, *privileges: str) -> bool:
    paths = [GROUPS, *(f"{GROUPS}/{group}" for group in rights.groups_of(user))]
    return any(rights.may(caller, path, one) for path in paths for one in privileges)


def _user_add(rights: Rights, request: ask.UserAdd) -> None:
    rights.demand(request.user, f"/access/realm/{realm_of(request.userid)}", "Realm.AllocateUser")
    _user_groups(rights, request.user, request.groups)
    if not request.groups:
        rights.demand(request.user, GROUPS, "User.Modify")


def _user_change(rights: Rights, request: ask.UserChange) -> None:
    over_user(rights, request.user, request.userid, "User.Modify")
    _user_groups(rights, request.user, request.groups or [])


def _user_groups(rights: Rights, caller: str, groups: list[str]) -> None:
    for group in groups:
        rights.demand(caller, f"{GROUPS}/{group}", "User.Modify")


def _realm_sync(rights: Rights, request: realm_requests.RealmSync) -> None:
    rights.demand(request.user, f"/access/realm/{request.realm}", "Realm.AllocateUser")
    rights.demand(request.user, GROUPS, "User.Modify")


def _user_remove(rights: Rights, request: ask.UserRemove) -> None:
    over_user(rights, request.user, request.userid, "User.Modify")
    rights.demand(request.user, f"/access/realm/{realm_of(request.userid)}", "Realm.AllocateUser")


def _user_show(rights: Rights, request: ask.UserShow | session_requests.FactorsOf) -> None:
    if not _is_self(rights, request) and not has_over(rights, request.user, request.userid, "User.Modify", "Sys.Audit"):
        raise Forbidden(Message("Permission check failed ({groups}, User.Modify|Sys.Audit)", groups=GROUPS))


def _is_self(rights: Rights, request: Any) -> bool:
    known(rights, request)
    return bool(split_token(request.user)[0] == request.userid)


def _password(rights: Rights, request: ask.PasswordChange) -> None:
    no_token(rights, request)
    if request.user != request.userid:
        over_user(rights, request.user, request.userid, "User.Modify")
        rights.demand(request.user, f"/access/realm/{realm_of(request.userid)}", "Realm.AllocateUser")


def own_or_over(rights: Rights, request: Any) -> None:
    if not _is_self(rights, request):
        over_user(rights, request.user, request.userid, "User.Modify")


def _sessions(rights: Rights, request: Any) -> None:
    no_token(rights, request)
    if request.userid not in (None, request.user):
        over_user(rights, request.user, request.userid, "User.Modify")


def _factor(rights: Rights, request: Any) -> None:
    no_token(rights, request)
    own_or_over(rights, request)


def _token_change(rights: Rights, request: Any) -> None:
    """A token with rights of its own could make itself one with its user's."""
    if rights.is_separated(request.user):
        raise Forbidden("A token with separated privileges may not change tokens.")
    own_or_over(rights, request)


def _acl_change(rights: Rights, request: ask.AclChange) -> None:
    path = clean_path(request.path)
    may_all = rights.may(request.user, path, "Permissions.Modify")
    delegated = {"storage": "Datastore.Allocate", "vms": "VM.Allocate", "pool": "Pool.Allocate"}.get(path.split("/")[1])
    if not may_all and not (delegated and path.count("/") > 1 and rights.may(request.user, path, delegated)):
        raise Forbidden(Message("Permission check failed ({path}, Permissions.Modify)", path=path))
    if may_all and not rights.is_separated(request.user):
        return
    held = rights.held(request.user, path)
    for role in request.roles:
        if not rights.privileges_of(role) <= held.keys():
            raise Forbidden(f"The role {role[:64]} is more than {request.user} may on {path}.")


def _permissions(rights: Rights, request: ask.Permissions) -> None:
    known(rights, request)
    wanted = request.userid or request.user
    if wanted != request.user and split_token(wanted)[0] != request.user:
        rights.demand(request.user, "/access", "Sys.Audit")


def _storage_show(rights: Rights, request: storing.StorageShow) -> None:
    rights.demand(request.user, f"/storage/{request.storage}", "Datastore.Allocate")


def _storage_seen(rights: Rights, request: Any) -> None:
    path = f"/storage/{request.storage}"
    rights.demand(request.user, path, "Datastore.Audit", "Datastore.AllocateSpace", one_is_enough=True)


def _space(rights: Rights, request: Any) -> None:
    rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateSpace")


def _template(rights: Rights, request: Any) -> None:
    rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateTemplate")


def _pool(rights: Rights, request: Any) -> None:
    rights.demand(request.user, f"/pool/{request.poolid}", "Pool.Allocate")


def _guest_made(rights: Rights, request: guests.CreateGuest) -> None:
    """On the id, or on all when any may be had. The handler checks the settings, once they are normalized."""
    rights.demand(request.user, f"/vms/{request.vmid}" if request.vmid is not None else "/vms", "VM.Allocate")


def _container_made(rights: Rights, request: containers.CreateContainer) -> None:
    _guest_made(rights, guests.CreateGuest({}, request.vmid, user=request.user))
    if request.values.get("unprivileged", "1") != "1":
        rights.demand(request.user, "/", "Sys.Modify")


def _guest_cloned(rights: Rights, request: guests.CloneGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.Clone")
    rights.demand(request.user, f"/vms/{request.newid}" if request.newid is not None else "/vms", "VM.Allocate")
    if request.storage:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateSpace")


def _guest_suspended(rights: Rights, request: guests.SuspendGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.PowerMgmt")
    if request.to_disk:
        rights.demand(request.user, f"/vms/{request.vmid}", "VM.Config.Disk")
    if request.storage:
        _space(rights, request)


def _guests_together(needed: str) -> Need:
    """Without names it is done to those on which the caller has this; who has it on none is refused."""

    def need(rights: Rights, request: Any) -> None:
        known(rights, request)
        if needed not in rights.capabilities(request.user)["vms"]:
            raise Forbidden(Message("Permission check failed (/vms, {needed})", needed=needed))
        for guest_id in request.vmids:
            rights.demand(request.user, f"/vms/{guest_id}", needed)

    return need


def _guest_migrated(rights: Rights, request: moving.MigrateGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.Migrate")
    for storage in storage_map(request.storages).values():
        rights.demand(request.user, f"/storage/{storage}", "Datastore.AllocateSpace")


def _firewall(of_guests: str, of_others: str) -> Need:
    def need(rights: Rights, request: Any) -> None:
        rights.demand(request.user, request.place, of_guests if request.place.startswith("/vms/") else of_others)

    return need


def _node_emptied(rights: Rights, request: Any) -> None:
    rights.demand(request.user, "/nodes", "Sys.Modify")
    rights.demand(request.user, "/vms", "VM.Migrate")


def _disk_moved(rights: Rights, request: guests.MoveDisk) -> None:
    for guest_id in (request.vmid, request.other):
        if guest_id is not None:
            rights.demand(request.user, f"/vms/{guest_id}", "VM.Config.Disk")
    if request.storage:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateSpace")


def _guest_changed(rights: Rights, request: guests.ChangeGuest) -> None:
    for key in {*request.set, *request.delete, *request.revert}:
        if key in ROOT_KEYS and request.user != ROOT:
            raise Forbidden(f"only root can set '{key}' config")
        rights.demand(request.user, f"/vms/{request.vmid}", privilege_for(key))


# --- the table --------------------------------------------------------------------------------------------------------

NEEDS: dict[type[Request], Need] = {
    membership_requests.CreateCluster: root, membership_requests.JoinCluster: root, membership_requests.AddNode: root,
    membership_requests.UndoJoin: root,
    membership_requests.LeaveCluster: root, membership_requests.RemoveNode: root, membership_requests.UndoRemoval: root, status_requests.KeyWrite: root,
    status_requests.KeyRead: audit, store_requests.StoreRead: _store_read, store_requests.StoreList: audit, store_requests.StoreCheck: audit,
    store_requests.StoreHistory: audit, store_requests.StoreShow: audit, store_requests.StoreDiff: audit,
    store_requests.StoreWrite: _store_write, store_requests.StoreRestore: store, store_requests.StoreConflicts: store,
    store_requests.StoreConflict: store, store_requests.StoreConflictRestore: store,
    store_requests.StoreExchange: store, store_requests.StoreExport: store, store_requests.StoreImport: store,
    events.ClusterEvents: privilege("Sys.Audit", "/"), alert.Alerts: privilege("Sys.Audit", "/"),
    alert.AlertSet: privilege("Sys.Modify", "/"), alert.AlertRemove: privilege("Sys.Modify", "/"),
    alert.AlertTest: privilege("Sys.Modify", "/"),
    paths.ChangeLinks: root, paths.ConfirmLinks: root, paths.RevertLinks: root, paths.SetExpected: root,
    membership_requests.Plan: root, membership_requests.PlanUndoRemoval: root, membership_requests.RenewCertificate: root, membership_requests.Rename: root,
    membership_requests.ContentTaken: root, membership_requests.PlanImport: root,
    witnessing.SetUpWitness: root, witnessing.RemoveWitness: root, witnessing.PlanWitness: root,
    looking.CheckCreate: root, looking.CheckJoin: root, looking.CheckMembers: audit, looking.CheckState: audit,
    looking.RemoveLeftovers: root, looking.MembersPreflight: root,
    joining.TokenCreate: root, joining.TokenRevoke: root,
    task_requests.TaskStatus: known, task_requests.TaskLog: known, task_requests.TaskStop: known,
    host_requests.CustomCertificateSet: _node_change, host_requests.CustomCertificateRemove: _node_change,
    network_requests.BridgeList: known, network_requests.BridgeMake: known,  # and a privilege on this very node
    network_requests.BridgeConfirm: known, network_requests.BridgeRemove: known,
    host_requests.HostJournal: known, session_requests.RootSession: root, task_requests.HostShutdown: root,
    storing.Storages: known, storing.StorageStates: known, storing.StorageShow: _storage_show,
    storing.StorageAdd: privilege("Datastore.Allocate", "/storage"),
    storing.StorageChange: privilege("Datastore.Allocate", "/storage"),
    storing.StorageRemove: privilege("Datastore.Allocate", "/storage"),
    storing.VolumeList: _storage_seen, storing.VolumeShow: known, storing.VolumeChange: known,
    storing.VolumeRemove: known, storing.VolumeAllocate: _space,
    storing.UploadPlace: _template, storing.UploadTake: _template, storing.UploadPart: _template,
    storing.Download: _template, storing.LookAtAddress: known,  # and what the node's network takes
    guests.Guests: known, guests.GuestConfig: on_guest("VM.Audit"), guests.GuestSnapshots: on_guest("VM.Audit"),
    guests.GuestUsage: on_guest("VM.Audit"), guests.GuestInventory: known,
    guests.NextGuestId: known, guests.CreateGuest: _guest_made, guests.ChangeGuest: _guest_changed,
    guests.DestroyGuest: on_guest("VM.Allocate"), guests.DeletedGuests: known,
    guests.RestoreGuest: on_guest("VM.Allocate"), guests.PurgeGuest: on_guest("VM.Allocate"),
    guests.CloneGuest: _guest_cloned, guests.ImportDisk: root,
    moving.MigrateGuest: _guest_migrated, moving.PlanMigration: on_guest("VM.Migrate"),
    moving.MigrateGuests: _guests_together("VM.Migrate"), moving.Placement: privilege("VM.Audit", "/vms"),
    moving.PlanMaintenance: privilege("VM.Migrate", "/vms"), moving.SwitchBalance: _node_emptied,
    moving.BeginMaintenance: _node_emptied, moving.EndMaintenance: _node_emptied,
    guests.MakeTemplate: on_guest("VM.Allocate"), guests.TakeSnapshot: on_guest("VM.Snapshot"),
    guests.DescribeSnapshot: on_guest("VM.Snapshot"), guests.DeleteSnapshot: on_guest("VM.Snapshot"),
    guests.RollBack: on_guest("VM.Snapshot", "VM.Snapshot.Rollback"), guests.StartGuest: on_guest("VM.PowerMgmt"),
    guests.EndGuest: on_guest("VM.PowerMgmt"), guests.SuspendGuest: _guest_suspended,
    guests.ResumeGuest: on_guest("VM.PowerMgmt"), guests.ResizeDisk: on_guest("VM.Config.Disk"),
    guests.UnlockGuest: on_guest("VM.PowerMgmt"), guests.MoveDisk: _disk_moved,
    guests.GuestFeature: on_guest("VM.Audit"),
    guests.AskAgent: on_guest("VM.GuestAgent.Audit", "VM.GuestAgent.Unrestricted"),
    guests.SendKey: on_guest("VM.Console"),
    guests.StartGuests: _guests_together("VM.PowerMgmt"), guests.EndGuests: _guests_together("VM.PowerMgmt"),
    guests.CloudInitChanges: on_guest("VM.Audit"), guests.CloudInitDocument: on_guest("VM.Audit"),
    guests.RenewCloudInit: on_guest("VM.Config.Cloudinit"),
    guests.ForeignGuests: privilege("VM.Audit", "/vms"), guests.AdoptGuest: root,  # it has files of the host
    guests.GiveGuestBack: root, guests.ConvertGuest: root,
    consoles.OfferConsole: on_guest("VM.Console"), consoles.TakeConsole: on_guest("VM.Console"),
    containers.GuestKind: known, containers.CreateContainer: _container_made, containers.PullImage: _template,
    containers.ContainerInterfaces: on_guest("VM.Audit"),
    consoles.OpenConsole: on_guest("VM.Console"),
    firewalls.ReadFirewall: _firewall("VM.Audit", "Sys.Audit"), firewalls.ExplainReach: audit,
    firewalls.ChangeFirewall: _firewall("VM.Config.Network", "Sys.Modify"), firewalls.FirewallNames: known,
    firewalls.EndFirewallTrial: _firewall("VM.Config.Network", "Sys.Modify"), firewalls.FirewallTrials: known,
    firewalls.TryReach: known, firewalls.FirewallStatus: known, firewalls.FirewallLog: known,  # and more on this node
    storing.Pools: known, storing.PoolAdd: _pool, storing.PoolChange: _pool, storing.PoolRemove: _pool,
    ask.Permissions: _permissions, ask.PermissionReasons: _permissions,
    ask.UserList: known, ask.UserShow: _user_show, ask.UserAdd: _user_add, ask.UserChange: _user_change,
    ask.UserRemove: _user_remove, ask.PasswordChange: _password,
    session_requests.SessionList: _sessions, session_requests.SessionEnd: no_token, session_requests.SessionEndAll: _sessions,
    session_requests.FactorsList: known, session_requests.FactorsOf: _user_show, session_requests.FactorAdd: _factor, session_requests.FactorChange: _factor,
    session_requests.FactorRemove: _factor, session_requests.FactorsUnlock: _factor,
    ask.TokenList: own_or_over, ask.TokenShow: own_or_over, ask.TokenAdd: _token_change,
    ask.TokenChange: _token_change, ask.TokenRemove: _token_change,
    ask.GroupList: known, ask.GroupShow: known,
    ask.GroupAdd: privilege("Group.Allocate", GROUPS), ask.GroupChange: privilege("Group.Allocate", GROUPS),
    ask.GroupRemove: privilege("Group.Allocate", GROUPS),
    ask.RoleList: known, ask.RoleShow: known, ask.RoleAdd: privilege("Sys.Modify"),
    ask.RoleChange: privilege("Sys.Modify"), ask.RoleRemove: privilege("Sys.Modify"),
    ask.AclList: known, ask.AclChange: _acl_change,
    realm_requests.RealmShow: privilege("Realm.Allocate", "/access/realm"),
    realm_requests.RealmAdd: privilege("Realm.Allocate", "/access/realm"),
    realm_requests.RealmChange: privilege("Realm.Allocate", "/access/realm"),
    realm_requests.RealmRemove: privilege("Realm.Allocate", "/access/realm"), realm_requests.RealmSync: _realm_sync,
    **of_availability.NEEDS, **of_backup.NEEDS, **of_jobs.NEEDS,
}  # fmt: skip

# Asked for nobody in particular: by the site to know who asks or what there is (it shows what its own table of
# endpoints lets the caller see), by other nodes with a proof of their own, or on the command line by root.
OPEN: frozenset[type[Request]] = frozenset({
    paths.PlanLinks, paths.LinkTrial, paths.PlanExpected, witnessing.WitnessTold,
    status_requests.Version, status_requests.Status, status_requests.Subscribe, status_requests.ClusterLog, status_requests.EngineReport, status_requests.NodeFacts, status_requests.Interfaces,
    membership_requests.ClusterConfig, membership_requests.JoinInfo, membership_requests.DecodeInvitation, membership_requests.UndoAddNode, membership_requests.RemovalPlan, check_requests.CheckNode,
    membership_requests.RemovedNodes, membership_requests.FormerStores, looking.CheckHost,
    check_requests.VerifyCluster, task_requests.TaskList, session_requests.Login, session_requests.CheckTicket,
    session_requests.CheckCsrf, session_requests.ClusterMark, session_requests.RenewAfterJoin, session_requests.WebFiles, store_requests.StoreVerify, store_requests.StoreHealth,
    store_requests.StorePoint, store_requests.StoreOutcome,
    node_requests.PeerHistory, membership_requests.PeerStanding, events.PeerEvents, consoles.PeerLine,
    paths.Links, paths.LinkHistory, ahead.WhatIf,
    ask.CheckToken, ask.HeldRights, realm_requests.RealmList, realm_requests.OpenIdAddress, realm_requests.OpenIdLogin, session_requests.SignOut,
    joining.TokenRows, joining.TokenOpen, joining.TokenAdd,
    looking.TokenPreflight,  # the last three show their token
    host_requests.HostTime, host_requests.HostDns, host_requests.HostNames, host_requests.HostServices, host_requests.HostUpdates,
    host_requests.HostVersions, host_requests.NodeCertificates,
    host_requests.QdeviceStatus, task_requests.ClusterTasks, machines.NodeCounts,
    machines.NodeHistory, machines.LocateNode, machines.ForwardCall,  # the node a call is carried to looks at who asks
})  # fmt: skip
