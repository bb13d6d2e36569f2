"""validate-answer accepts files as editors save them, and names the key of each mistake."""

import json
import tomllib

import pytest

from installer import answer
from installer.__main__ import main
from tests.installer.examples import ANSWER, PASSWORD
from tests.manual.pages import ROOT, blocks


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_from_windows_has_the_same_meaning(encoding):
    assert answer.parse(ANSWER.replace("\n", "\r\n").encode(encoding)) == answer.parse(ANSWER.encode())


def test_the_manuals_example_is_valid():
    (example,) = (each for each in blocks(ROOT / "docs/tasks/installer.md") if "[global]" in each.text)
    assert answer.parse(example.text.encode()).cluster.create == "office"


def added(section, line):
    return ANSWER.replace(f"[{section}]", f"[{section}]\n{line}")


def as_json(**sections):
    return json.dumps({name: table | sections.get(name, {}) for name, table in tomllib.loads(ANSWER).items()})


def test_json_from_an_answer_server_has_the_same_meaning():
    """Proxmox VE's types write null and empty collections for the settings that are not set."""
    unset = {"global": {"root-ssh-keys": [], "root-password-hashed": None}, "disk-setup": {"filter": {}, "zfs": None}}
    assert answer.parse(as_json(**unset).encode()) == answer.parse(ANSWER.encode())
    by_filter = {"global": {"fqdn": {"domain": None}}, "disk-setup": {"disk-list": [], "filter": {"ID_SERIAL": "S1"}}}
    parsed = answer.parse(as_json(**by_filter).encode())
    assert (parsed.fqdn, parsed.disks.filter) == ("", {"ID_SERIAL": ("S1",)})


def test_empty_lines_and_comments_among_the_ssh_keys_are_skipped():
    one, other = "ssh-ed25519 AAAAC3Nz one", "ssh-rsa\tAAAAB3Nz"
    keys = json.dumps(["", f"# Operations\n{one}\r\n\n{other}\n"])
    assert answer.parse(added("global", f"root-ssh-keys = {keys}").encode()).ssh_keys == (one, other)


@pytest.mark.parametrize(("cidr", "gateway"), [("192.0.2.1/31", "192.0.2.0"), ("192.0.2.11/23", "192.0.2.255")])
def test_a_gateway_may_end_in_0_or_255(cidr, gateway):
    text = ANSWER.replace('"192.0.2.1"', f'"{gateway}"').replace("192.0.2.11/24", cidr)
    assert answer.parse(text.encode()).network.static.gateway == gateway


MISTAKES = {
    "network.gateway: This is the subnet's network": ANSWER.replace('"192.0.2.1"', '"192.0.2.0"'),
    "network.gateway: This is the subnet's network or broadcast": ANSWER.replace('"192.0.2.1"', '"192.0.2.255"'),
    "answer.toml: Invalid JSON": as_json()[:-1],
    "answer.toml: Invalid JSON. Each key": as_json().replace('"disk-list"', '"disk-list": ["sdb"], "disk-list"'),
    "answer.toml: Invalid JSON. Each key may": as_json(**{"global": {"root-ssh-keys": ["ssh-rsa AAAAB \ud800"]}}),
    "disk-setup.disk-list: Set either": ANSWER + 'filter.ID_SERIAL = "S1"',
    "global.timezon: This key is unknown or not supported. Did you mean timezone?": added("global", 'timezon = "UTC"'),
    "global.timezone: Expected a time zone": added("global", 'timezone = "../../etc/passwd"'),
    "global.root-password: Set either": added("global", 'root-password-hashed = "x"'),
    "global.root-password: This key is set twice": added("global", 'root_password = "x"'),
    "global.root-password: The password needs at least 8": ANSWER.replace(PASSWORD, "short"),
    "global.root-password: The password must be UTF-8": ANSWER.replace(PASSWORD, PASSWORD + r"\nbin:x"),
    "global.root-password-hashed: Expected a complete": ANSWER.replace("password", "password-hashed"),
    "global.root-ssh-keys: Expected an OpenSSH": added("global", 'root-ssh-keys = ["~/.ssh/id.pub"]'),
    "global.fqdn: The host name needs a domain": ANSWER.replace(".example.com", ""),
    "global.fqdn: Expected a DNS name": ANSWER.replace("alpha", "al_pha"),
    "network.cidr: The address needs a prefix length": ANSWER.replace("/24", "/33"),
    "network.cidr: This is the subnet's network": ANSWER.replace("11/24", "0/24"),
    "network.cidr: This key needs source": ANSWER.replace("from-answer", "from-dhcp"),
    "network.gateway: The gateway must be": ANSWER.replace('"192.0.2.1"', '"2001:db8::1"'),
    "disk-setup.disk-list: List one disk": ANSWER.replace('"sda"', '"sda", "sdb"'),
    "disk-setup.filter: The filter needs": ANSWER.replace('disk-list = ["sda"]', "filter = {}"),
    "disk-setup.filesystem: ZFS is not supported": ANSWER.replace("ext4", "zfs"),
    "disk-setup.zfs: These options do not apply": ANSWER + 'zfs.raid = "raid1"',
    "disk-setup.overwrite-uuid: Expected": ANSWER + 'overwrite-uuid = "*"',
    "disk-setup.overwrite-until: Expected": ANSWER + 'overwrite-until = "2027-01-31T12:00:00"',
    "disk-setup.overwrite: Expected true": ANSWER + 'overwrite = "false"',
    "disk-setup.lvm.hdsize: Expected a size": ANSWER + "lvm.hdsize = nan",
    "disk-setup.lvm: These sizes leave": ANSWER + "lvm.hdsize = 20\nlvm.minfree = 15",
    "first-boot.source: Only": ANSWER + '[first-boot]\nsource = "from-url"',
    "post-installation-webhook: This key is unknown or not supported": ANSWER + "[post-installation-webhook]",
    "cluster.join: ": ANSWER + f'[cluster]\njoin = "{PASSWORD}"',
    "answer.toml: Invalid TOML at line 3": ANSWER.replace(f'"{PASSWORD}"', PASSWORD),
    "global: This key is required": "",
}


@pytest.mark.parametrize("error", MISTAKES)
def test_a_mistake_is_reported_with_its_key_and_without_secrets(error, tmp_path, capsys):
    (file := tmp_path / "answer.toml").write_text(MISTAKES[error])
    assert main(["validate-answer", str(file)]) == 1
    shown = capsys.readouterr().err
    assert shown.startswith(error) and PASSWORD not in shown
