"""New source files are type-checked strictly: the lists of exempt files name old files only, and never grow."""

import configparser
import re
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent.parent


def files_of(modules):
    return [module.replace(".", "/") + ".py" for module in modules]


def exempt_modules():
    overrides = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["mypy"]["overrides"]
    return files_of(module for each in overrides if is_exemption(each) for module in each["module"])


def exempt_site_modules():
    settings = configparser.ConfigParser()
    settings.read(ROOT / "datacenter/mypy.ini")
    sections = [name for name in settings.sections() if name.startswith("mypy-") and is_exemption(settings[name])]
    return files_of(module for name in sections for module in name.removeprefix("mypy-").split(","))


def exempt_scripts():
    return re.search(r"untyped_scripts=\((.*?)\)", (ROOT / "script/check").read_text(), re.DOTALL)[1].split()


def is_exemption(options):
    return bool(set(options) - {"module", "ignore_missing_imports", "follow_imports"})


@pytest.mark.parametrize(("exempt", "count"), [(exempt_modules, 10), (exempt_site_modules, 14), (exempt_scripts, 3)])
def test_the_exemptions_only_shrink(exempt, count):
    assert [name for name in exempt() if not (ROOT / name).is_file()] == []
    assert len(exempt()) == count, "Annotate new files instead of exempting them. Lower the count when a list shrinks."


def test_the_list_of_unlinted_scripts_and_templates_only_shrinks():
    assert len((ROOT / "script/lint-web.exempt").read_text().split()) <= 359, "Fix new files instead of exempting them."
