"""The programs in the Debian package: their paths, manual pages and completions."""

import shutil
import subprocess
import tomllib

import pytest

from tests.cli.node import ROOT

pytestmark = pytest.mark.slow
PROGRAMS = list(tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["scripts"])


@pytest.fixture(scope="module")
def usr(tmp_path_factory):
    root = tmp_path_factory.mktemp("package")
    subprocess.run([ROOT / "packaging/lay-out", root, "1.0", "amd64"], check=True, timeout=240)
    return root / "usr"


def test_programs_are_also_at_the_paths_of_proxmox_ve(usr):
    assert sorted(path.name for path in (usr / "bin").iterdir()) == sorted(PROGRAMS)
    for name in ("qm", "qmrestore", "pct", "pvesm", "pveum", "ha-manager", "pve-firewall"):
        assert (usr / "sbin" / name).samefile(usr / "bin" / name)


@pytest.mark.skipif(shutil.which("man") is None, reason="man is not installed")
@pytest.mark.parametrize("program", PROGRAMS)
def test_every_program_has_a_manual_page_and_completions(usr, program):
    page = usr / f"share/man/man8/{program}.8.gz"
    shown = subprocess.run(["man", "--warnings", "-l", page], capture_output=True, text=True, timeout=60, check=True)
    assert f"{program} - " in shown.stdout and shown.stderr == ""
    for path in ("bash-completion/completions/{}", "zsh/vendor-completions/_{}", "fish/vendor_completions.d/{}.fish"):
        assert "socket" in (usr / "share" / path.format(program)).read_text()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("pvecm expected --d", "--dry-run"),
        ("qm set 100 --mem", "--memory"),
        ("pvenode acme account reg", "register"),
        ("pve-firewall sim", "simulate"),
        ("vzdump --mode sn", "snapshot"),
    ],
)
def test_bash_completes_commands_options_and_values(usr, line, expected):
    program, *words = line.split()
    script = f"source {usr}/share/bash-completion/completions/{program}; COMP_WORDS=({line}); COMP_CWORD={len(words)}; "
    script += f'_shtab_{program.replace("-", "_")}; echo "${{COMPREPLY[@]}}"'
    assert subprocess.check_output(["bash", "-c", script], text=True, timeout=60).split() == [expected]
