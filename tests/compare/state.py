"""What a node stores: reading it after each change, preparing it, and resetting it between sequences."""

import re
import shlex
from dataclasses import dataclass, replace

from tests.compare.nodes import NODE, Broken

HOME = "/var/lib/compare"
STORAGES = ("one", "two")
CONTENT = "images,rootdir,iso,vztmpl,backup,snippets,import"
PASSWORD = "compare-secret"
# The restricted users, and their roles. No step changes them.
USERS = {
    "admin@pve": {"/": "Administrator"},
    "auditor@pve": {"/": "PVEAuditor"},
    "owner@pve": {"/vms": "PVEVMAdmin", "/storage/one": "PVEDatastoreUser", "/sdn/zones/localnetwork": "PVESDNUser"},
    "operator@pve": {"/vms/100": "PVEVMUser", "/pool/blue": "PVEPoolAdmin", "/access": "PVEUserAdmin"},
    "guest@pve": {},
}
FILES = (
    "user.cfg domains.cfg storage.cfg datacenter.cfg jobs.cfg replication.cfg status.cfg notifications.cfg "
    "firewall/*.fw ha/*.cfg mapping/*.cfg sdn/zones.cfg sdn/vnets.cfg sdn/subnets.cfg "
    "nodes/*/config nodes/*/host.fw nodes/*/qemu-server/*.conf nodes/*/lxc/*.conf"
)
HOOK = f"""#!/bin/sh
echo "$*" "$VMTYPE" "$STOREID" "$DUMPDIR" "${{TARGET:+target}}" "${{LOGFILE:+log}}" >>{HOME}/hooks.log
[ "$(basename "$0")" != "fail-$1.sh" ]
"""
BACKUPS = ("newest-qemu", "newest-lxc")  # in a step, these stand for a backup, whose name differs between the nodes
HOOKS = ("hook", "fail-job-start", "fail-backup-start", "fail-backup-end", "fail-log-end", "fail-job-end")


@dataclass
class Setup:
    """What every sequence begins with: a container template as tar.gz in Base64, the DNS settings, and the files."""

    template: str
    dns: dict
    files: dict[str, str]


@dataclass
class State:
    """`files` are below /etc/pve. `volumes` are the paths of disks and backups, and `hooks` the calls of scripts."""

    files: dict[str, str]
    volumes: list[str]
    hooks: list[str]

    def guests(self, kind=r"qemu-server|lxc"):
        return {int(found[1]): text for path, text in self.files.items() if (found := _guest(kind, path))}


def read(node):
    """Also empties the log of the hook scripts, and deletes the empty config of a restore that failed on Proxmox VE."""
    output = node.shell.output(
        "find /etc/pve/nodes -mindepth 3 -name '[0-9]*.conf' -empty -delete\n"
        f"cd /etc/pve; grep -asH '' {FILES} || true; echo ==; cd {HOME}\n"
        "ls -d */images/*/vm-* */images/*/base-* */images/*/subvol-* */dump/vzdump-* 2>/dev/null || true\n"
        "echo ==; cat hooks.log; : >hooks.log"
    )
    lines, volumes, hooks = (part.splitlines() for part in re.split(r"(?m)^==\n", output))
    files = {}
    for line in lines:
        path, _, text = re.sub(rf"\b{re.escape(node.name)}\b", NODE, line).partition(":")
        files[path] = f"{files.get(path, '')}{text}\n"
    return State(files, [each for each in volumes if "-trash-" not in each], hooks)  # Quire's trash renames them


def write(node, files, now):
    """Make the node's files, which are `now`, equal to `files`."""
    script = [f"rm /etc/pve/{path}" for path in now if path not in files]
    for path, text in files.items():
        if now.get(path) != text:
            script.append(f"mkdir -p $(dirname /etc/pve/{path}); printf %s {shlex.quote(text)} >/etc/pve/{path}")
    if script:
        node.shell.output(re.sub(rf"\b{NODE}\b", node.name, "\n".join(script)))


def without_other_disks(node, now, wanted):
    """Delete the node's disks that `wanted` does not have, and return its state afterwards."""
    if others := [each for each in now.volumes if "/images/" in each and each not in wanted.volumes]:
        node.shell.output(f"cd {HOME}; rm -r {shlex.join(others)}")
    return replace(now, volumes=[each for each in now.volumes if each not in others])


def settled(state):
    """Proxmox VE only marks a deleted replication job, and its scheduler removes the job later."""
    if "\tremove_job " not in (text := state.files.get("replication.cfg", "")):
        return state
    kept = "".join(each for each in re.split(r"(?m)^(?=\S)", text) if "\tremove_job " not in each)
    return replace(state, files=state.files | {"replication.cfg": kept})


def newest_backup(node, placeholder):
    prefix = placeholder.replace("newest", "vzdump")
    names = node.shell.output(f"ls {HOME}/one/dump").split()
    backups = [
        each for each in names if each.startswith(prefix) and not each.endswith((".log", ".notes", ".protected"))
    ]
    return f"one:backup/{max(backups, default=f'{prefix}-100-2020_01_01-00_00_00.tar')}"


def refuse_guests(node, root="/etc/pve"):
    if ids := node.shell.output(f"find {root}/nodes -mindepth 3 -name '[0-9]*.conf' -printf '%f\\n'").split():
        raise Broken(f"{node.name} has guests ({', '.join(ids)}). The comparison destroys data: use a disposable node.")


def prepare(node, template):
    """Add the storages, their content, and the restricted users."""
    folders = " ".join(f"{each}/images {each}/dump" for each in STORAGES)
    node.shell.output(
        f"mkdir -p {HOME}; cd {HOME}; mkdir -p {folders} one/snippets one/import one/template/iso one/template/cache\n"
        "truncate -s 1M one/import/disk.raw one/template/iso/cd.iso; : >hooks.log; : >template.base64\n"
        "echo '#cloud-config' >one/snippets/user.yaml\n"
        f"for name in {' '.join(HOOKS)}; do printf %s {shlex.quote(HOOK)} >one/snippets/$name.sh; done\n"
        "chmod +x one/snippets/*.sh"
    )
    for start in range(0, len(template), 100_000):  # the limit of one argument is 128 KiB
        node.shell.output(f"printf %s {template[start : start + 100_000]} >>{HOME}/template.base64")
    node.shell.output(f"base64 -d {HOME}/template.base64 >{HOME}/one/template/cache/small.tar.gz")
    storages = "".join(f"dir: {each}\n\tpath {HOME}/{each}\n\tcontent {CONTENT}\n\n" for each in STORAGES)
    local = "dir: local\n\tdisable\n\tpath /var/lib/vz\n\tcontent backup,iso\n\n"
    realms = "pam: pam\n\tcomment PAM\n\npve: pve\n\tcomment Built in\n"
    files = {"storage.cfg": local + storages, "user.cfg": "user:root@pam:1:0::::::\n", "domains.cfg": realms}
    write(node, files, read(node).files)
    for user, roles in USERS.items():
        node.must("POST", "/access/users", userid=user, password=PASSWORD)
        node.add_login(user, PASSWORD)
        for path, role in roles.items():
            node.must("PUT", "/access/acl", path=path, users=user, roles=role)


def reset(node, setup):
    """Delete all guests and volumes, and return to the setup."""
    files, now = setup.files, read(node)
    if now.guests():  # a lock or a script could keep a guest running
        unprotected = {
            path: re.sub(r"(?m)^(lock|protection|hookscript): .*\n", "", text)
            for path, text in now.files.items()
            if _guest("qemu-server|lxc", path)
        }
        write(node, files | unprotected, now.files)
        for kind in ("qemu", "lxc"):
            for guest in node.must("GET", f"/nodes/{NODE}/{kind}"):
                path = f"/nodes/{NODE}/{kind}/{guest['vmid']}"
                if guest["status"] != "stopped":
                    node.call("POST", f"{path}/status/stop", {})  # it may have stopped by now
    for entry in node.call("GET", f"/nodes/{NODE}/deleted-guests", {}).data or ():  # Quire's trash
        node.call("DELETE", f"/nodes/{NODE}/deleted-guests/{entry['vmid']}", {})
    write(node, files, read(node).files)
    node.must("PUT", f"/nodes/{NODE}/dns", **setup.dns)
    node.shell.output(
        f"cd {HOME}; chattr -i */images/*/base-* 2>/dev/null || true; find */images */dump -mindepth 1 -delete"
    )


def _guest(kind, path):
    return re.fullmatch(rf"nodes/{NODE}/(?:{kind})/(\d+)\.conf", path)
