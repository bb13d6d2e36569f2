"""The CPU models, flags and machine types that a node lists. tests/hypervisor/test_libvirt_cpus.py starts them."""

from tests.api.on_node.conftest import NODE

QEMU = f"{NODE}/capabilities/qemu"


async def test_the_lists_have_the_shape_of_proxmox_ve(site):
    await site.node.write(
        "virtual-guest/cpu-models.conf",
        "cpu-model: amd\n\treported-model EPYC\n\ncpu-model: new\n\treported-model EPYC-Turin\n",
    )
    assert [each["name"] for each in await site.api("GET", QEMU)] == ["cpu", "cpu-flags", "machines", "migration"]
    models = {each.pop("name"): each for each in await site.api("GET", f"{QEMU}/cpu")}
    assert models["custom-amd"] == {"vendor": "AuthenticAMD", "custom": 1} and "custom-new" not in models
    assert models["host"] == {"vendor": "default", "custom": 0} and models["x86-64-v3"]["abstract"] == 1
    assert (await site.api("GET", f"{QEMU}/machines"))[0] == {"id": "pc-i440fx-7.2", "type": "i440fx", "version": "7.2"}
    assert "hv-tlbflush" in str(await site.api("GET", f"{QEMU}/cpu-flags"))
    assert "hv-tlbflush" not in str(await site.api("GET", f"{QEMU}/cpu-flags", accel="tcg"))
    assert await site.api("GET", f"{QEMU}/migration") == {"has-dbus-vmstate": 0}
    for name in ("cpu", "cpu-flags", "machines"):
        assert await site.api("GET", f"{QEMU}/{name}", arch="aarch64") == []

    await site.grant("joe@pve", {"/vms": "PVEVMAdmin"})
    listed = (await site.call("joe@pve", "GET", f"{QEMU}/cpu", {})).json()["data"]
    assert {each["name"] for each in listed} == models.keys() - {"custom-amd"}
