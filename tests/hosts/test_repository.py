"""Quire's own packages are upgraded by a rolling update, from a signed repository and from an uploaded release."""

from cluster.version import VERSION
from tests.hosts import package
from tests.hosts.lab import in_parallel
from tests.hosts.node import wait_for
from tests.hosts.updates import ROLLING, UPDATE_S, notes, on_any, writing
from tests.packages.checkout import repacked
from tests.packages.publisher import changed, publishing

NEWER = f"{VERSION}+repository"  # sorts after the installed +hosts
UNREACHABLE = "http://127.0.0.1:9/debian"
SERVER = ("python3", "-m", "http.server", "--bind", "127.0.0.1", "--directory", "/srv/quire", "8080")


def publish(nodes, folder, *options):
    """Copies the repository to /srv/quire on each node, and installs its keyring package."""
    built = package.current()
    newer = [
        repacked(each, folder / each.name.partition("_")[0], (f"{VERSION}+hosts", NEWER))
        for each in built.glob("*.deb")
    ]
    with publishing() as publisher:
        assert publisher.build(folder / "repository", *newer, *options) == ""
    files = package.run("tar", "c", "-C", folder / "repository", ".")

    def prepare(node):
        node.run("sh", "-ec", "mkdir /srv/quire; tar xm -C /srv/quire", stdin=files)
        node.run("dpkg", "--install", "/srv/quire/quire-archive-keyring.deb")
        package.upload(node, built)  # for its bytecode
        node.set_clock()  # apt refuses a signature from the future

    in_parallel(prepare, nodes)


def update_ends(nodes):
    def ended():
        run = on_any(nodes, lambda api: api.get(ROLLING))
        return run if run and run["state"] != "running" else None

    return wait_for("the update ends", ended, UPDATE_S)


def version(node):
    return node.run("dpkg-query", "--show", "--showformat=${Version}", "quire")


def daemon(node):
    return node.run("systemctl", "show", "--value", "--property=InvocationID", "quire-node")


def test_a_cluster_is_upgraded_from_the_repository_while_a_vm_keeps_running(lab, tmp_path):
    alpha, beta, _ = nodes = lab.cluster_with_nas()[:3]
    publish(nodes, tmp_path, "--url", "http://127.0.0.1:8080")
    for node in nodes:
        node.run("systemd-run", *SERVER)
        wait_for("the web server listens", lambda node=node: node.run("ss", "-Hltn", "sport = 8080"))
    (original,) = tmp_path.glob("repository/pool/main/quire_*.deb")
    served = f"/srv/quire/pool/main/{original.name}"
    beta.write(served, changed(original.read_bytes()))
    beta.create_vm(100, "button.s", "nas")
    beta.task("/qemu/100/status/start")
    count, daemons = beta.counter(100), set(map(daemon, nodes))

    alpha.api.post(ROLLING, reboot="never")
    with writing(nodes) as outcomes:
        message = update_ends(nodes)["message"]
        assert message.startswith("Stopped at beta: apt failed") and "Hash Sum mismatch" in message
        assert NEWER not in map(version, nodes)
        beta.write(served, original.read_bytes())
        alpha.api.put(ROLLING, command="resume")
        run = update_ends(nodes)

    assert (run["state"], run["message"]) == ("done", "")
    assert outcomes and all(outcomes.values()), outcomes
    for node in nodes:
        assert version(node) == NEWER and daemon(node) not in daemons and not node.failed_units()
    assert alpha.guests() == {100: ("beta", "running")}
    assert beta.counter(100) > count and notes(beta, "/mnt/pve/nas", 100) == (1, 0)


def test_an_uploaded_release_is_installed_without_a_mirror_and_then_removed(lab, tmp_path):
    alpha = lab.node()
    publish([alpha], tmp_path, "--archive", tmp_path / "repository/release.tar")
    alpha.write("/etc/apt/sources.list", f"deb {UNREACHABLE} stable main\n")
    before = daemon(alpha)
    alpha.run("pvenode", "release", "upload", "/srv/quire/release.tar")
    alpha.api.post(ROLLING, reboot="never")
    run = update_ends([alpha])
    assert (run["state"], run["message"]) == ("done", "") and UNREACHABLE in run["nodes"][0]["warning"]
    assert version(alpha) == NEWER and daemon(alpha) != before
    assert alpha.run("ls", "/var/lib/quire-release") == ""
