"""Quire's Debian packages for the test hosts: building, installing, and updating an installed Quire quickly."""

import functools
import hashlib
import io
import json
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from cluster.version import VERSION
from demo.visitor import ROOT
from lab.debian_hosts.cache import HOSTS, cached, digest
from tests.places import on_the_machines_network

BUILD_S = 1800
MANIFEST, BYTECODE = "/var/lib/lab/installed.json", "/var/lib/lab/bytecode.tar.zst"
# The build makes these from requirements.lock, which is part of every saved state's name, or they are optional.
NOT_UPDATED = re.compile(
    r"usr/lib/quire/(lib/|bin/python|pyvenv|app/(\.|quire-))|usr/share/(doc|lintian)/|etc/default/"
    r"|DEBIAN/(control|md5sums)"
)


def run(*command, **options):
    done = subprocess.run(list(map(str, command)), capture_output=True, timeout=BUILD_S, **options)
    assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")[-4000:]
    return done.stdout


def dependencies():
    control = (ROOT / "packaging/debian/control").read_text().replace("\n ", " ")
    return ",".join(re.findall(r"^(?:Depends|Recommends): (.*)", control, re.MULTILINE))


def files_of(tree):
    files = (path for path in tree.rglob("*") if path.is_file() and not path.is_symlink())
    named = {str(path.relative_to(tree)): path for path in files if path.suffix != ".pyc"}
    return {name: path.read_bytes() for name, path in sorted(named.items()) if not NOT_UPDATED.match(name)}


def manifest_of(files):
    return {name: hashlib.sha256(content).hexdigest() for name, content in files.items()}


@functools.cache
def checkout_files():
    """What the package would hold now, without its libraries. This takes seconds, and the package a minute."""
    with tempfile.TemporaryDirectory() as folder:
        run(sys.executable, "setup.py", "--quiet", "build_py", "--build-lib", f"{folder}/usr/lib/quire/app", cwd=ROOT)
        run(ROOT / "packaging/lay-out", folder, VERSION, "amd64")
        return files_of(Path(folder))


def checkout_digest():
    return digest(json.dumps(manifest_of(checkout_files())))


def current():
    """The directory with this checkout's packages."""

    def build(folder):
        run(*on_the_machines_network(str(ROOT / "script/build-deb"), f"{VERSION}+hosts"))
        for package in (ROOT / "dist").glob(f"*_{VERSION}+hosts_*.deb"):
            shutil.move(package, folder)

    inputs = [ROOT / name for name in ("requirements.lock", "script/build-deb", "packaging")]
    return cached(HOSTS / "packages" / digest(checkout_digest(), *inputs), build)


def released(commit):
    """The directory with the package of a release, built from the repository's history."""

    def build(folder):
        with tempfile.TemporaryDirectory() as checkout:
            run("tar", "x", cwd=checkout, input=run("git", "archive", commit, cwd=ROOT))
            run(*on_the_machines_network(f"{checkout}/script/build-deb"))
            for package in Path(checkout, "dist").glob("*.deb"):
                shutil.move(package, folder)

    return cached(HOSTS / "packages" / commit, build)


def compile_bytecode(tree, image):
    """As the postinst does, but at full speed. An emulated host would need many minutes."""
    python = (image.tree / "usr/bin/python3").readlink().name
    compile_all = f"{python} -B -m compileall -q -s /mnt -p / /mnt/usr/lib/quire/app /mnt/usr/lib/quire/lib/{python}"
    script = f'mount --bind "$0" "$1/mnt" && {{ chroot "$1" {compile_all} || true; }}'
    run("unshare", "--mount", "sh", "-c", script, tree, image.tree)


def prepared(packages, image):
    """The package's manifest and bytecode."""

    def build(folder):
        (package,) = packages.glob("quire_*.deb")
        with tempfile.TemporaryDirectory() as tree:
            run("dpkg-deb", "--raw-extract", package, tree)
            (folder / "manifest.json").write_text(json.dumps(manifest_of(files_of(Path(tree)))))
            compile_bytecode(tree, image)
            names = b"\0".join(bytes(path.relative_to(tree)) for path in Path(tree).rglob("*.pyc"))
            run(
                "tar",
                "--create",
                "--zstd",
                "--null",
                "-T",
                "-",
                "-f",
                folder / "bytecode.tar.zst",
                cwd=tree,
                input=names,
            )

    return cached(packages / image.tree.parent.name, build)


def upload(host, packages):
    """Put the packages into root's home directory, and have dpkg unpack their bytecode before the postinst runs."""
    extras = prepared(packages, host.image)
    host.shell("rm -f quire*.deb")
    for package in packages.glob("*.deb"):
        host.write(f"/root/{package.name}", package.read_bytes())
    host.write(BYTECODE, (extras / "bytecode.tar.zst").read_bytes())
    unpack = f"if [ $DPKG_HOOK_ACTION = configure -a -e {BYTECODE} ]; then tar xmf {BYTECODE} -C /; rm {BYTECODE}; fi"
    host.write("/etc/dpkg/dpkg.cfg.d/lab-bytecode", f"pre-invoke={unpack}\n")
    host.write(MANIFEST, (extras / "manifest.json").read_bytes())


def install_command():
    (command,) = re.findall(r"^# (apt install .*)", (ROOT / "README.md").read_text(), re.MULTILINE)
    return command


def install(host, packages):
    """Install with the README's command, and return its output."""
    upload(host, packages)
    return host.shell(f"yes | {install_command()} 2>&1")


def update(host):
    """Copy the files that differ from this checkout and run the postinst, which restarts the services."""
    files, installed = checkout_files(), json.loads(host.run("cat", MANIFEST))
    manifest = manifest_of(files)
    changed = {name: files[name] for name in files if installed.get(name) != manifest[name]}
    removed = [f"/{name}" for name in installed if name not in files]
    if not changed and not removed:
        return
    packed = io.BytesIO()
    with tempfile.TemporaryDirectory() as tree, tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in {**changed, MANIFEST[1:]: json.dumps(manifest).encode()}.items():
            file = Path(tree, name.replace("DEBIAN/", "var/lib/dpkg/info/quire."))
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)
            file.chmod(0o755 if content.startswith(b"#!") else 0o644)
        compile_bytecode(tree, host.image)
        for file in filter(Path.is_file, Path(tree).rglob("*")):
            archive.add(file, file.relative_to(tree))
    host.run("tar", "--extract", "-C", "/", stdin=packed.getvalue())
    host.run("rm", "-f", *removed)
    environment = ("DPKG_MAINTSCRIPT_PACKAGE=quire", "DPKG_MAINTSCRIPT_NAME=postinst")
    host.run("env", *environment, "/var/lib/dpkg/info/quire.postinst", "configure", VERSION)
