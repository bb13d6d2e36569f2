"""Add node and Reinstall copy root's SSH keys and the keyboard layout on request, and accept a site without DNS."""

import pytest
from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.errors import InvalidInput
from cluster.first_boot import answer_file, record
from cluster.node.installation.host import InstalledHost
from cluster.secret import Secret
from installer import answer, system_steps
from tests.first_boot.samples import JOIN, MEMBER

ADD = CreateAnswerFile("delta", Secret(), cidr="192.0.2.14", links={1: "10.1.0.14"}, disks="sda")
REINSTALL = CreateAnswerFile("alpha", Secret(), reinstall=True)
KEYS = ("ssh-ed25519 AAAAC3Nz jörg@büro", 'from="192.0.2.0/24",command="echo \\"hi\\"" ssh-rsa\tAAAAB3Nz+/=')
BOTH = pytest.mark.parametrize("request_", [ADD, REINSTALL], ids=["add", "reinstall"])


def generated(request, member=MEMBER, former=MEMBER, keys=""):
    former = record.decode(record.encode(former)) if request.reinstall else None
    draft = answer_file.draft(request, member, former, {}, keys)
    text = draft.render(f"$6$s${'x' * 86}", Secret(JOIN), replaces=request.reinstall, expires_s=1)
    return answer.parse(text.encode()), str(draft.warnings)


def with_keyboard(root, text):
    (root / "etc/default").mkdir(parents=True)
    (root / "etc/default/keyboard").write_text(text)
    return replace(MEMBER, keyboard=InstalledHost(root).keyboard())


@BOTH
def test_the_keys_are_copied_with_their_restrictions_and_only_on_request(request_):
    keys = "# Operations\n\n" + "\r\n".join(KEYS) + "\n#ssh-rsa AAAArevoked\n"
    parsed, warnings = generated(replace(request_, copy_ssh_keys=True), keys=keys)
    assert parsed.ssh_keys == KEYS and "authorized_keys" not in warnings
    parsed, _ = generated(request_, replace(MEMBER, keyboard="de"), replace(MEMBER, keyboard="de"), keys)
    assert (parsed.ssh_keys, parsed.keyboard) == ((), "en-us")


def test_a_line_that_is_no_key_is_skipped_and_not_quoted():
    parsed, warnings = generated(replace(ADD, copy_ssh_keys=True), keys=f"{KEYS[0]}\npasted secret\n")
    assert parsed.ssh_keys == KEYS[:1] and "authorized_keys" in warnings and "pasted" not in warnings


@pytest.mark.parametrize("keys", ["", "# none\n", f"{KEYS[0]}\n" * 10_000], ids=["missing", "empty", "too large"])
def test_keys_that_cannot_be_copied_are_refused(keys):
    with pytest.raises(InvalidInput) as refusal:
        generated(replace(ADD, copy_ssh_keys=True), keys=keys)
    assert list(refusal.value.fields) == ["copy-ssh-keys"]


@pytest.mark.parametrize("name", ["en-us", "de", "de-ch", "fr-ch"])
def test_the_layout_that_the_installer_set_is_copied(tmp_path, name):
    member = with_keyboard(tmp_path, system_steps.keyboard(name).content)
    parsed, warnings = generated(replace(ADD, copy_keyboard=True), member)
    assert parsed.keyboard == name and "keyboard" not in warnings


def test_a_variant_that_the_installer_lacks_causes_a_warning(tmp_path):
    member = with_keyboard(tmp_path, "#XKBLAYOUT=fr\nXKBLAYOUT='de,us'\nXKBVARIANT=nodeadkeys, # both\n")
    parsed, warnings = generated(replace(ADD, copy_keyboard=True), member)
    assert parsed.keyboard == "de" and "de(nodeadkeys)" in warnings


@pytest.mark.parametrize("text", ["", 'XKBLAYOUT="cz"\n'], ids=["none", "unknown"])
def test_a_layout_that_cannot_be_copied_is_refused(tmp_path, text):
    with pytest.raises(InvalidInput) as refusal:
        generated(replace(ADD, copy_keyboard=True), with_keyboard(tmp_path, text))
    assert list(refusal.value.fields) == ["copy-keyboard"]


@pytest.mark.parametrize(("recorded", "expected"), [("fr", "fr"), ("", "de")])
def test_a_reinstalled_node_gets_its_own_layout_if_that_is_recorded(recorded, expected):
    member, former = replace(MEMBER, keyboard="de"), replace(MEMBER, keyboard=recorded)
    assert generated(replace(REINSTALL, copy_keyboard=True), member, former)[0].keyboard == expected


@BOTH
def test_a_node_may_have_no_dns_server(request_):
    isolated = replace(MEMBER, dns_servers=())
    for parsed, warnings in generated(request_, isolated, isolated), generated(replace(request_, dns="none")):
        assert parsed.network.static.dns == () and "no DNS server" in warnings
