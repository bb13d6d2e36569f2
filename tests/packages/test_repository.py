"""script/build-repository, read by the apt of Debian 12 and 13, which verify signatures with different programs."""

import platform
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from cluster.node.host.apt import describe_failure
from cluster.node.host.release_source import ReleaseSource
from cluster.node.updates.releases.archive import unpack
from cluster.updates.release import KEYRING
from lab.cloud_image import CACHE
from lab.debian_hosts.cache import cached
from tests.packages.publisher import changed, members, publishing
from tests.places import on_the_machines_network

pytestmark = [pytest.mark.corosync, pytest.mark.timeout(900)]
URL = ("--url", "file:/mnt/repository")
# The test's directory is /mnt, and holds all of apt's configuration and state.
ENTER = """mount --bind "$0" "$1/mnt"; mount --bind "$0/usr/share/keyrings" "$1/usr/share/keyrings"
mount --rbind /dev "$1/dev"; exec chroot "$@" """
CONFIG = 'Dir "/mnt/"; Dir::State::status "/dev/null"; APT::Sandbox::User "root";\n'


@pytest.fixture(scope="module")
def publisher():
    with publishing() as publisher:
        publisher.add_key("next")
        publisher.add_key("extended", "1y")
        (publisher.home / "expired.gpg").write_bytes(publisher.gpg("--export", "extended"))
        fingerprint = re.search(r"[0-9A-F]{40}", publisher.gpg("--list-keys", "extended").decode())[0]
        publisher.gpg("--quick-set-expire", fingerprint, "never")
        yield publisher


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def debian(request):
    def build(folder):
        extract = (
            "mmdebstrap",
            "--quiet",
            "--variant=extract",
            "--include=apt,base-files,coreutils,dpkg",
        )
        subprocess.run(on_the_machines_network(*extract, request.param, f"{folder}/root"), check=True, timeout=600)
        (folder / "root/mnt").mkdir(exist_ok=True)

    if platform.freedesktop_os_release().get("VERSION_CODENAME") == request.param:
        return Path("/")
    return cached(CACHE / f"apt-{request.param}", build) / "root"


@pytest.fixture(scope="module")
def first(publisher):
    publisher.release("1.0")
    assert publisher.build(publisher.home / "repository", publisher.package("0.9"), *URL) == ""
    return publisher.home / "repository"


@pytest.fixture
def repository(first, tmp_path):
    return shutil.copytree(first, tmp_path / "repository")


@pytest.fixture
def apt(debian, publisher, repository, tmp_path):
    """Refreshes the lists and downloads packages. Returns the error as the Updates page shows it."""
    publisher.install_keyring(tmp_path)
    for folder in ("var/lib/apt/lists", "var/cache/apt", "etc/apt/preferences.d", "etc/apt/apt.conf.d"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "apt.conf").write_text(CONFIG)
    enter = ("unshare", "--mount", "--net", "sh", "-ec", ENTER, tmp_path, debian)
    apt_get = (*enter, "env", "-iC/mnt", "PATH=/usr/bin:/bin", "APT_CONFIG=/mnt/apt.conf", "apt-get", "-q")

    def download(*packages):
        for arguments in (("update", "--error-on=any"), ("download", *packages)):
            done = subprocess.run([*apt_get, *arguments], capture_output=True, text=True, timeout=120)
            if done.returncode:
                return describe_failure(done.stderr.splitlines())
            assert done.stderr == ""
        return ""

    return download


def contents(folder):
    return {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}


def test_apt_gets_the_newest_version_and_earlier_ones(apt, tmp_path):
    assert apt("quire", "quire=0.9") == ""
    assert sorted(each.name for each in tmp_path.glob("*.deb")) == ["quire_0.9_all.deb", "quire_1.0_all.deb"]


def test_apt_refuses_a_modified_package(apt, repository):
    package = repository / "pool/main/quire_1.0_all.deb"
    package.write_bytes(changed(package.read_bytes()))
    assert "quire_1.0_all.deb  Hash Sum mismatch" in apt("quire")


def test_apt_refuses_a_modified_index(apt, repository):
    for index, data in contents(repository / "dists/stable/main").items():
        index.write_bytes(changed(data))
    assert "Hash Sum mismatch" in apt("quire")


def test_apt_refuses_an_expired_key_and_the_error_names_the_cause(apt, publisher, repository, tmp_path):
    shutil.copy(publisher.home / "expired.gpg", tmp_path / KEYRING)
    signed = repository / "dists/stable/InRelease"
    signed.write_bytes(publisher.sign_again(signed.read_bytes(), key="extended"))
    error = apt("quire")
    assert "EXPKEYSIG" in error or "Expired on" in error


def test_a_client_with_the_earlier_inrelease_still_finds_its_index(apt, publisher, repository):
    earlier = (signed := repository / "dists/stable/InRelease").read_bytes()
    assert publisher.build(repository, publisher.package("1.1"), *URL) == ""
    signed.write_bytes(earlier)
    assert apt("quire=1.0") == ""


def test_the_keyring_package_rotates_the_key(apt, publisher, repository, tmp_path):
    package = publisher.package("1.1")
    assert "--also-trust" in publisher.build(repository, package, *URL, key="next")
    assert publisher.build(repository, package, *URL, "--also-trust", "next") == ""
    assert apt("quire-archive-keyring") == ""
    publisher.run("dpkg-deb", "--extract", *tmp_path.glob("*.deb"), tmp_path, check=True)
    assert publisher.build(repository, publisher.package("1.2"), *URL, key="next") == ""
    assert apt("quire=1.2") == ""


def test_a_new_subkey_signs_only_after_the_keyring_package_has_it(tmp_path):
    with publishing() as publisher:
        arguments = (tmp_path, publisher.package("1.0"), "--archive", tmp_path / "release.tar")
        assert publisher.build(*arguments) == ""
        primary = re.search(r"[0-9A-F]{40}", publisher.gpg("--list-keys").decode())[0]
        publisher.gpg("--passphrase=", "--quick-add-key", primary, "ed25519", "sign", "1y")
        subkey = re.findall(r"fpr:+(\w+)", publisher.gpg("--list-keys", "--with-colons").decode())[1]
        before = contents(tmp_path)
        for key in (primary, f"{subkey}!"):
            assert "--key 'FINGERPRINT!'" in publisher.build(*arguments, key=key)
            assert contents(tmp_path) == before
        for key, signer in ((f"{primary}!", primary), (f"{subkey}!", subkey), (primary, subkey)):
            assert publisher.build(*arguments, key=key) == ""
            for signed in ((tmp_path / "dists/stable/InRelease").read_bytes(), members(arguments[-1])["InRelease"]):
                assert f"VALIDSIG {signer}" in publisher.gpg("--status-fd=1", "--verify", given=signed).decode()


def test_apt_reads_an_uploaded_release_and_refuses_a_later_modification(apt, publisher, tmp_path):
    (tmp_path / "etc/apt/sources.list.d/quire.sources").unlink()
    source = ReleaseSource(tmp_path)
    unpack(publisher.home / "quire-1.0.tar", folder := source.stage("ab"), source.keyring, time.time())
    source.activate("ab")
    (file,) = tmp_path.glob("etc/apt/sources.list.d/*")
    file.write_text(file.read_text().replace(str(tmp_path), "/mnt"))
    assert apt("quire") == ""
    (folder / "quire_1.0_all.deb").write_bytes(changed((package := tmp_path / "quire_1.0_all.deb").read_bytes()))
    package.unlink()
    assert "Hash Sum mismatch" in apt("quire")


def test_signing_again_changes_no_package(publisher, repository):
    before = contents(repository / "pool")
    assert publisher.build(repository, repository / "pool/main/quire_1.0_all.deb", *URL, "--valid-days=7") == ""
    assert contents(repository / "pool") == before
    assert "Valid-Until: " in (repository / "dists/stable/InRelease").read_text()


@pytest.mark.parametrize(
    ("version", "arguments", "reason"),
    [
        ("1.0", URL, "already published with other contents"),
        ("2", (*URL, "--key=unknown"), "No public key"),
        ("2", (*URL, "--key=ex"), "matches 2 keys"),
        ("2", (*URL, __file__), "not a Debian format archive"),
        ("2", ("--url=https://alice:secret@127.0.0.1/",), "or a login"),
        ("2", ("--archive=release.tar",), "Pass --url"),
    ],
)
def test_a_refused_run_changes_nothing(publisher, repository, version, arguments, reason, monkeypatch):
    monkeypatch.chdir(repository)
    before = contents(repository)
    error = publisher.build(repository, publisher.package(version, {"other": ""}), *arguments)
    assert reason in error and "secret" not in error and contents(repository) == before


def test_lintian_accepts_the_keyring_package(publisher, first):
    done = publisher.run("lintian", "--fail-on=error,warning", first / "quire-archive-keyring.deb", text=True)
    assert done.returncode == 0, done.stdout
