"""Publishes small stand-ins for Quire's packages with script/build-repository and throwaway keys."""

import contextlib
import io
import json
import os
import subprocess
import tarfile
import tempfile
from pathlib import Path

from cluster.version import VERSION
from demo import connections
from demo.visitor import ROOT, refusal
from lab.apt_repository import add_package

NEXT = f"{VERSION}+next"
PAST = "--faked-system-time=20200101T000000!"


class Publisher:
    def __init__(self, home):
        self.home, self._environment = home, os.environ | {"GNUPGHOME": str(home)}

    def run(self, *command, **options):
        return subprocess.run(command, env=self._environment, capture_output=True, timeout=300, **options)

    def gpg(self, *arguments, given=b""):
        """The agent is stopped after each use, because no process may outlive its test."""
        try:
            return self.run("gpg", "--batch", *arguments, input=given, check=True).stdout
        finally:
            self.run("gpgconf", "--kill", "gpg-agent")

    def add_key(self, name, expires="never"):
        self.gpg(PAST, "--passphrase=", "--quick-generate-key", name, "ed25519", "sign", expires)

    def sign_again(self, signed, *options, key="current", edit=lambda text: text):
        return self.gpg(*options, "-u", key, "--clearsign", given=edit(self.gpg("--decrypt", given=signed)))

    def package(self, version, files=None):
        return add_package(self.home / "built", "lab", "quire", version, files or {"version": version})

    def build(self, directory, *arguments, key="current"):
        """Returns the error message, if it fails."""
        done = self.run(ROOT / "script/build-repository", directory, "--key", key, *arguments, text=True)
        self.run("gpgconf", "--kill", "gpg-agent")
        assert bool(done.returncode) == bool(done.stderr), done
        return done.stderr

    def release(self, version=NEXT, files=None):
        archive = self.home / f"quire-{version}.tar"
        error = self.build(self.home / "repository", self.package(version, files), "--archive", archive)
        assert not error, error
        return archive

    def install_keyring(self, root):
        root.mkdir(parents=True, exist_ok=True)
        self.run("dpkg-deb", "--extract", self.home / "repository/quire-archive-keyring.deb", root, check=True)


@contextlib.contextmanager
def publishing():
    with tempfile.TemporaryDirectory() as home:  # a short path, for the agent's socket
        publisher = Publisher(Path(home))
        publisher.add_key("current")
        yield publisher


def members(archive):
    with tarfile.open(archive) as tar:
        return {each.name: tar.extractfile(each).read() for each in tar}


def packed(files):
    """A text instead of bytes is the target of a symbolic link."""
    with tarfile.open(fileobj=(output := io.BytesIO()), mode="w") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            if isinstance(content, str):
                member.type, member.linkname, content = tarfile.SYMTYPE, content, b""
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    return output.getvalue()


def changed(data):
    """The same size, and still a valid package: this is a digit of its first timestamp."""
    return data[:30] + bytes([data[30] ^ 1]) + data[31:]


def upload(node, data, **headers):
    """Through the API. Returns the task's status."""
    head = b'--boundary\r\nContent-Disposition: form-data; name="filename"; filename="release (1).tar"\r\n\r\n'
    headers = node.headers | {"Content-Type": "multipart/form-data; boundary=boundary"} | headers
    path, body = "/api2/json/cluster/updates/release/upload", head + data + b"\r\n--boundary--\r\n"
    response = connections.request(node.url, "POST", path, body, headers, keep=False, timeout_s=node.timeout_s)
    if response.status != 200:
        raise refusal(response)
    return node.task_end(json.loads(response.body)["data"])
