"""Example users and guests in a store."""

from cluster.access import user_cfg
from cluster.node.store.operations import writes
from cluster.replica.operations import Command
from cluster.store_files import advance_grants
from cluster.store_files.guest_rights import Entry

CONFIG, TRASH = "nodes/alpha/qemu-server/400.conf", "nodes/alpha/deleted-guests/400-1.conf"
PEOPLE = b"user:bob@pve:1:0::::::\nuser:eve@pve:1:0::::::\nuser:pat@pve:1:0::::::\n"
USERS = PEOPLE + (
    b"pool:lab::400,4000::\npool:new::::\nacl:1:/vms/400:bob@pve:PVEVMAdmin:\nacl:1:/vms/4000:eve@pve:PVEVMAdmin:\n"
    b"acl:1:/pool/lab:pat@pve:PVEVMAdmin:\n"
)
BOB = Entry("bob@pve", "PVEVMAdmin", True)


def commit(tree, operations):
    tree.apply(Command("request", 1, 0, "root@pam", "api", tuple(operations)))
    return tree


def files_of(tree):
    return {tree.path_of(each.inode): each.data for each in tree.walk() if not each.is_dir}


def users_of(tree):
    return user_cfg.parse(tree.read("user.cfg"))


def grant(tree, user):
    data = tree.read("user.cfg") + f"acl:1:/vms/400:{user}:PVEVMAdmin:\n".encode()
    noted = advance_grants.noted(tree, user_cfg.parse(data), "/vms/400", [user], ["PVEVMAdmin"], "root@pam")
    commit(tree, writes({"user.cfg": data, **noted}))
