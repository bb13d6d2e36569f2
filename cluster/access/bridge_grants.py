"""The ACL entries that let everyone keep using the hosts' bridges once those need SDN.Use.

An entry replaces the roles that its subject inherits from above, so each new entry repeats them.
"""

from __future__ import annotations

from copy import deepcopy

from cluster.access.names import ROOT
from cluster.access.permissions import Held, Permissions
from cluster.access.privileges import NO_ACCESS
from cluster.access.user_cfg import UserConfig

BRIDGES = "/sdn/zones/localnetwork"
ROLE, USE = "PVESDNUser", "SDN.Use"
# Each of these can give a guest a NIC: by editing, creating or restoring it.
_SETS_NICS = frozenset({"VM.Config.Network", "VM.Allocate", "VM.Backup"})


def affected(config: UserConfig) -> list[str]:
    """The users, groups and API tokens that `keep_access` would grant a role."""
    return keep_access(deepcopy(config))


def keep_access(config: UserConfig) -> list[str]:
    """Grant SDN.Use to everyone who can set a NIC and is not denied the bridge. Returns the changed subjects."""
    original = Permissions(deepcopy(config))
    setters = {
        subject
        for entries in config.lists.values()
        for subject, roles in entries.items()
        if _SETS_NICS & _privileges(config, dict.fromkeys(roles, True)).keys()
    }
    tokens = (f"{name}!{key}" for name, user in config.users.items() for key, one in user.tokens.items() if one.privsep)
    groups = [each for each in sorted(setters) if each.startswith("@")]
    others = sorted({*config.users, *tokens, *setters} - {ROOT, *groups})
    changed: set[str] = set()
    for path in sorted({BRIDGES, *(each for each in config.lists if each.startswith(f"{BRIDGES}/"))}):
        for subjects in (groups, others):  # the entries of groups may already cover their members
            current, entries = Permissions(deepcopy(config)), {}
            for subject in subjects:
                roles = original.roles(subject, path)
                wanted = _privileges(config, roles)
                is_setter = subject in setters or any(f"@{each}" in setters for each in original.groups_of(subject))
                if is_setter and not original.is_denied(subject, path, BRIDGES):
                    wanted[USE] = True
                    roles = {role: below for role, below in roles.items() if role != NO_ACCESS} | {ROLE: True}
                held = _privileges(config, current.roles(subject, path))
                if any(name not in held or (below and not held[name]) for name, below in wanted.items()):
                    entries[subject] = roles
            if entries:
                config.lists.setdefault(path, {}).update(entries)
                changed.update(entries)
    return sorted(changed)


def _privileges(config: UserConfig, roles: Held) -> Held:
    found: Held = {}
    for role, below in roles.items():
        for name in config.role(role) or ():
            found[name] = found.get(name, False) or below
    return found
