"""Resolve ambiguous prefixes, so that an added command or option does not break an abbreviation in a script."""

from __future__ import annotations

# Most of Proxmox VE's commands lack these options, so they yield to all others.
_GLOBAL = ("socket", "help", "output-format", "noborder", "noheader", "quiet", "human-readable")
# Prefixes that are unique in an earlier release or else in Proxmox VE: `f[orce]` stands for f, fo, for and forc.
# tests/cli/test_released_spellings.py and tests/peers/test_commands.py report the missing ones.
_ESTABLISHED = {
    "ha-manager": "re[move]",
    "ha-manager crm-command": "n[ode-maintenance]",
    "ha-manager rules config": "h[elp]",
    "ha-manager rules list": "h[elp]",
    "pct create": "f[eatures] r[ootfs]",
    "pct destroy": "f[orce] s[ocket]",
    "pct migrate": "o[utput-format]",
    "pct move-volume": "d[elete] s[ocket] t[arget-digest]",
    "pct start": "s[ocket]",
    "pct stop": "o[utput-format]",
    "pveceph": "o[sd]",
    "pvecm": "ap[iver] c[reate] e[xpected] m[tunnel] s[tatus] u[pdatecerts]",
    "pvecm qdevice": "s[etup]",
    "pvesm add": "max[-protected-backups] se[rver]",
    "pvesm set": "da[ta-pool] e[ncryption-key] i[s_mountpoint] max[-protected-backups] "
    "pa[ssword] por[t] se[rver] sh[ared] t[agged_only]",
    "pvesr": "l[ist]",
    "pveum realm add": "au[tocreate]",
    "pveum realm modify": "au[tocreate]",
    "pveum user token add": "c[omment]",
    "pveum user token modify": "c[omment]",
    "qm": "u[nlock]",
    "qm create": "arc[h] f[reeze]",
    "qm destroy": "s[ocket]",
    "qm disk move": "target-d[isk]",
    "qm disk resize": "s[ocket]",
    "qm importovf": "d[ryrun] f[ormat]",
    "qm migrate": "w[ith-local-disks]",
    "qm reset": "s[ocket]",
    "qm resume": "s[ocket]",
    "qm sendkey": "s[ocket]",
    "qm set": "f[reeze]",
    "qm start": "s[ocket]",
    "qm stop": "o[utput-format]",
    "qmrestore": "h[elp]",
}


def preferred(command: str, prefix: str, matches: list[str]) -> list[str]:
    """The candidates that remain of the subcommands or options of `command` that start with `prefix`."""
    for entry in _ESTABLISHED.get(command, "").split():
        shortest, _, rest = entry.removesuffix("]").partition("[")
        if prefix.startswith(shortest) and shortest + rest in matches:
            return [shortest + rest]
    return [each for each in matches if each not in _GLOBAL] or matches
