"""A rollback checks the snapshot's RAM before it changes anything."""

from cluster.hypervisor.cpus import SimulatedCpus


class OlderCpus(SimulatedCpus):
    async def restore_refusal(self, path):
        return "Missing CPU features: avx2."


async def test_a_rollback_to_ram_that_cannot_be_restored_leaves_the_vm_running(office):
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    office.snapshots.take(100, "before", "root@pam", memory=True)
    assert await office.tasks.outcome() == "OK"
    await office.files.change(100, lambda config: config.main.update(name="later"), "root@pam")
    office.hypervisor.cpus, before = OlderCpus(), dict(office.files.settings(100))

    office.snapshots.roll_back(100, "before", "root@pam")
    assert "cannot restore its RAM. Missing CPU features: avx2." in await office.tasks.outcome()
    assert office.files.settings(100) == before and 100 in await office.hypervisor.running()

    await office.files.change(100, lambda config: config.snapshots["before"].pop("vmstate"), "root@pam")
    office.snapshots.roll_back(100, "before", "root@pam")
    assert await office.tasks.outcome() == "OK" and office.files.settings(100).get("name") != "later"
