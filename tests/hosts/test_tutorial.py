"""Every command of docs/tutorial.md on three new hosts and an NFS server."""

from lab.debian_hosts.host import PASSWORD
from tests.hosts import package
from tests.hosts.lab import in_parallel
from tests.hosts.lockstep import Lockstep
from tests.hosts.node import wait_for
from tests.manual.tutorial import IMAGE_URL, NODES, Tutorial, image_server

SMALL_VM = {"--cores 2": "--cores 1", "--memory 2048": "--memory 32", "size=32G": "size=1G"}


def test_the_tutorial_leads_to_a_vm_that_is_backed_up_and_fails_over(lab, tmp_path):
    alpha, beta, gamma = nodes = in_parallel(lab.plain, NODES)
    nas, packages = lab.nas(), package.current()
    for node in nodes:
        package.upload(node, packages)

    def shell(command):
        host = lab.hosts[command.node]
        if command.line.startswith("pvecm add"):
            in_parallel(lambda node: node.set_clock(), nodes)
        answers = "y\n" if command.line.startswith("apt ") else f"{PASSWORD}\nyes\n"
        output = host.run("sh", "-c", command.line, stdin=answers.encode())
        if command.line.startswith("apt install"):
            host.wait_for_api()
        return output

    with image_server(tmp_path, alpha.api) as image_url:
        tutorial = Tutorial(
            nodes={node.name: node.api for node in nodes},
            run_command=shell,
            wait_for=wait_for,
            replacements={IMAGE_URL: image_url, **SMALL_VM},
        )
        tutorial.run_until_ha()
    with Lockstep(nodes):
        tutorial.enable_ha()
    clocks = Lockstep([beta, gamma, nas])
    alpha.power_off()
    with clocks:
        tutorial.observe_failover()
    assert beta.run("pgrep", "--full", "guest=quire-100,")
    assert not gamma.run("pgrep", "--full", "guest=quire-100,", check=False)
