"""Ansible's Ceph modules, unmodified. Each task runs twice, and only the first run may change something."""

from demo.ceph import SOON_S
from demo.visitor import eventually
from tests.scenarios import ansible


def twice(hosts, module, node, **given):
    """Most modules do not wait for the task that they start."""

    def tasks():
        return {each["upid"] for each in hosts[node].get(f"/nodes/{node}/tasks", source="all")}

    before, run = tasks(), ansible.Ansible(hosts).run
    for changed in (True, False):
        result = run(f"proxmox_ceph_{module}", node=node, api_timeout=50, **given)
        assert not result.get("failed") and result["changed"] == changed, (module, given, result.get("msg"))
        for upid in tasks() - before:
            assert hosts[node].task_end(upid, SOON_S) == "OK", hosts[node].task_log(upid)


def await_safe(node, service, name, action):
    def is_safe():
        return node.get(f"/nodes/{node.name}/ceph/cmd-safety", service=service, id=name, action=action)["safe"]

    eventually(f"it is safe to {action} {service}.{name}", is_safe, SOON_S, pause_s=1)


def check_services(hosts, node):
    """The node has a monitor and a manager before and afterwards."""
    for module, states in (("mds", "present absent"), ("mgr", "absent present"), ("mon", "absent present")):
        for state in states.split():
            twice(hosts, module, node, state=state)


def check_osd(hosts, tools, node, device):
    """`device` is empty before and afterwards."""

    def disk():
        return next(each for each in hosts[node].get(f"/nodes/{node}/disks/list") if each["devpath"] == device)

    twice(hosts, "osd", node, state="present", dev=device)
    osd = disk()["osdid"]

    def is_drained():
        """For some seconds after a change, Ceph still reports the earlier, clean state."""
        groups = tools.ceph("pg", "dump", "pgs_brief")["pg_stats"]
        return not any(osd in each["acting"] or each["state"] != "active+clean" for each in groups)

    twice(hosts, "osd", node, state="out", osdid=osd)
    eventually(f"osd.{osd} is drained", is_drained, SOON_S, pause_s=1)
    await_safe(hosts[node], "osd", osd, "stop")
    twice(hosts, "osd", node, state="stop", osdid=osd)
    await_safe(hosts[node], "osd", osd, "destroy")
    twice(hosts, "osd", node, state="absent", osdid=osd, cleanup=True)
    assert "used" not in disk()


def check_pool(hosts, node):
    pool = {"name": "played", "timeout": 50, "size": 3, "min_size": 2, "pg_autoscale_mode": "off"}
    twice(hosts, "pool", node, state="present", pg_num=2, crush_rule="replicated_rule", **pool)
    twice(hosts, "pool", node, state="present", pg_num_min=2, target_size_ratio=0.5, **pool)
    # The module compares these with the pool list, which has bytes and the current number of placement groups.
    grown = {"pg_num": 4, "pg_num_min": 4, "target_size": "1G"}
    result = ansible.Ansible(hosts).run("proxmox_ceph_pool", node=node, state="present", **pool, **grown)
    assert result.get("changed"), result.get("msg")
    assert grown.items() <= hosts[node].get(f"/nodes/{node}/ceph/pool/played/status").items()
    twice(hosts, "pool", node, state="absent", **pool)
