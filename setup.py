"""What an installed Quire consists of: our packages, and what pages are made of, inside `datacenter`.

Before they are copied, `script/build-pages` makes the scripts and style sheets small, and the catalogues are compiled.
The manual is included if `script/setup` or `script/docs` has built it.
"""

import shutil
import subprocess
from pathlib import Path

import polib
from setuptools import find_packages, setup
from setuptools.command.build_py import build_py

ROOT = Path(__file__).resolve().parent
PROGRAMS = ("cluster", "datacenter", "demo", "lab", "quire")
DEVELOPMENT_ONLY = ["demo.bench*", "lab.debian_hosts"]
FILES = {"templates": ["**/*"], "static": ["**/*", "vendor/.quire"]}


class BuildWithPages(build_py):
    def run(self) -> None:
        shutil.rmtree(self.build_lib, ignore_errors=True)  # or modules that are gone since would be in it
        subprocess.run([ROOT / "script/build-pages"], check=True)
        super().run()
        if (manual := ROOT / "build/manual").is_dir():
            shutil.copytree(manual, Path(self.build_lib, "datacenter/manual"))
        for source in ROOT.glob("locale/*/LC_MESSAGES/*.po"):
            made = Path(self.build_lib, "datacenter", source.relative_to(ROOT)).with_suffix(".mo")
            made.parent.mkdir(parents=True, exist_ok=True)
            polib.pofile(str(source)).save_as_mofile(str(made))


setup(
    packages=[
        *find_packages(include=[name for each in PROGRAMS for name in (each, f"{each}.*")], exclude=DEVELOPMENT_ONLY),
        *(f"datacenter.{name}" for name in FILES),
    ],
    package_dir={f"datacenter.{name}": name for name in FILES},
    package_data={
        "lab": ["guest.s"],
        "datacenter.web": ["redis.conf"],
        "datacenter.metrics": ["alerts.yml", "dashboard.json"],
        **{f"datacenter.{name}": files for name, files in FILES.items()},
    },
    include_package_data=False,
    cmdclass={"build_py": BuildWithPages},
)
