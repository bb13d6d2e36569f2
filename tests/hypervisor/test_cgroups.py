"""cgroup v2 as the kernel's manual has its files; real containers use whichever version the host has."""

from pathlib import Path

from cluster.hypervisor.base import Run, Usage
from cluster.hypervisor.containers.cgroups import Cgroups


def test_the_container_s_own_cgroup_counts_wherever_its_init_has_gone(tmp_path: Path) -> None:
    (tmp_path / "cgroup.controllers").touch()
    (own := tmp_path / "lxc.payload.100").mkdir()
    for name, text in {
        "cgroup.freeze": "1\n", "cpu.stat": "usage_usec 7\nuser_usec 5\n", "memory.current": "1000\n",
        "memory.stat": "anon 500\ninactive_file 300\nactive_file 100\n", "memory.swap.current": "50\n",
        "io.stat": "7:0 rbytes=1 wbytes=2 dbytes=9\n7:1 rbytes=10 wbytes=20 dbytes=9\n",
    }.items():  # fmt: skip
        (own / name).write_text(text)
    cgroups = Cgroups("0::/lxc.payload.100/lxc.payload.inner/init.scope\n", tmp_path)
    assert cgroups.usage(100) == Usage(100, Run.PAUSED, 7000, 1000, 600, 11, 22, swap=50)
    cgroups.limit({"memory.max": "5"})
    assert (own / "memory.max").read_text() == "5"
