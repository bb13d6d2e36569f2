"""Creates answer files on a demo cluster, and runs the first boot of its nodes."""

import shutil
import subprocess
import sys
import tomllib

from cluster.first_boot import section
from cluster.membership.join import invitation
from demo.visitor import eventually

PASSWORD = "correct horse"
ANSWER_FILE = "/cluster/config/answer-file"


def boot(cluster, name, settings=None):
    """Runs the unit's command, and returns the banner."""
    path, banner = cluster.state / "first-boot.json", cluster.state / "banner"
    if settings is not None:
        path.write_bytes(section.encode(settings))
    options = ("--socket", cluster[name].socket, "--settings", path, "--banner", banner)
    ran = subprocess.run([sys.executable, "-m", "cluster.first_boot", *options], capture_output=True, timeout=300)
    assert not path.exists() and b"Traceback" not in ran.stderr, ran
    if settings and settings.join:
        logs = [
            each.read_bytes() for each in (cluster.state / name).rglob("*") if each.is_file() and "tasks" in each.parts
        ]
        for secret in settings.join.reveal(), token_of(settings):
            assert secret.encode() not in b"".join([ran.stdout, ran.stderr, *logs])
    cluster[name].sign_in()
    return " ".join(banner.read_text().split())


def settings_in(text):
    return section.parse(tomllib.loads(text)["cluster"], allow_loopback=True)


def token_of(settings):
    return invitation.decode(settings.join.reveal()).token


def address_of(node):
    return node.url.split("/")[2].partition(":")[0]


def new_file(cluster, name, **params):
    return settings_in(cluster.first.sign_in().post(ANSWER_FILE, name=name, password=PASSWORD, **params)["content"])


def lose(cluster, name):
    cluster[name].kill()
    for pattern in "store*", "tls", "*.json", "corosync", "simulated-root/etc":
        for path in (cluster.state / name).glob(pattern):
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    eventually("it is offline", lambda: name not in cluster.first.sign_in().online(), 90)
