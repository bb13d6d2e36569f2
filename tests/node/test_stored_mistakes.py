"""An invalid value in a config file blocks no other change, even if the client sends it back."""

from tests.node.sdn.conftest import root as root
from tests.node.sdn.files import stored

JOB = "vzdump: old\n\tschedule sometimes\n\tall 1\n\tcompress xz\n\tnotes-template {{host}}\n"
RULE = "node-affinity: near\n\tnodes alpha,retired\n\tresources vm:100,vm:999\n"
GPU = "node=alpha,path=0000:01:00.0,id=10de:2231,future=1"
# The file, its text, the API path, the values that a client repeats, and the setting that it changes.
CASES = [
    (
        "datacenter.cfg",
        "keyboard: klingon\nfuture: 1\nstray words\n",
        "/cluster/options",
        {"keyboard": "klingon"},
        "description",
    ),
    (
        "storage.cfg",
        "cifs: old\n\tserver a_b\n\tshare c\n\tdomain d\n\tdisable\n",
        "/storage/old",
        {"server": "a_b"},
        "options",
    ),
    ("jobs.cfg", JOB, "/cluster/backup/old", {"schedule": "sometimes", "notes-template": "{{host}}"}, "comment"),
    (
        "replication.cfg",
        "local: 100-0\n\ttarget beta\n\tschedule sometimes\n\tdisable\n",
        "/cluster/replication/100-0",
        {"schedule": "sometimes"},
        "comment",
    ),
    (
        "ha/resources.cfg",
        "vm: 100\n\tstate asleep\n\tafter db\n",
        "/cluster/ha/resources/vm:100",
        {"after": "db"},
        "comment",
    ),
    (
        "ha/rules.cfg",
        RULE,
        "/cluster/ha/rules/near",
        {"type": "node-affinity", "resources": "vm:100,vm:999"},
        "comment",
    ),
    (
        "mapping/pci.cfg",
        f"gpu\n\tlive-migration-capable 1\n\tmap {GPU}\n",
        "/cluster/mapping/pci/gpu",
        {"map": GPU, "live-migration-capable": "1"},
        "description",
    ),
    (
        "firewall/cluster.fw",
        "[RULES]\nIN DROP -source gone\n",
        "/cluster/firewall/rules/0",
        {"source": "gone"},
        "comment",
    ),
    (
        "nodes/alpha/qemu-server/100.conf",
        "name: my_vm\nfuture: 1\ncores: many\n",
        "/nodes/alpha/qemu/100/config",
        {"name": "my_vm"},
        "tags",
    ),
    (
        "nodes/alpha/lxc/101.conf",
        "hostname: my_ct\nfuture: 1\n",
        "/nodes/alpha/lxc/101/config",
        {"hostname": "my_ct"},
        "tags",
    ),
]


async def test_another_setting_can_be_changed(root):
    await root.vm(100, "virtio")
    await root.container(101, "name=eth0")
    refused = {}
    for file, text, path, repeated, key in CASES:
        await root.office.node.write(file, text)
        response = await root.send("PUT", path, **repeated, **{key: "edited"})
        if not all(each in stored(root, file) for each in ("edited", *repeated.values())):
            refused[file] = response.content
    assert not refused, "\n".join(map(str, refused.items()))


async def test_a_backup_job_runs_without_an_invalid_optional_setting(root):
    await root.vm(100, "virtio")
    await root.office.node.write("jobs.cfg", JOB)
    (run,) = await root.call("POST", "/cluster/backup/old/run")
    assert (await root.office.daemon.tasks.wait(run["upid"], 100)).status == "OK"
    assert len(await root.get("/nodes/alpha/storage/local/content", content="backup")) == 1


async def test_a_firewall_option_can_be_changed_beside_an_invalid_one(root):
    await root.office.node.write("firewall/cluster.fw", "[OPTIONS]\nlog_ratelimit: often\n")
    await root.call("PUT", "/cluster/firewall/options", enable=0)
    response = await root.api.call("PUT", "/cluster/firewall/options", log_ratelimit="often", policy_out="DROP")
    assert "policy_out: DROP" in stored(root, "firewall/cluster.fw"), response.content
