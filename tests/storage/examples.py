"""Example storages, files and keys."""

from pathlib import Path

import pytest

from cluster.storage.definition import Storage, storages
from cluster.storage.kinds import CONTENT


@pytest.fixture
def storage(tmp_path: Path) -> Storage:
    return storages(f"dir: data\n\tpath {tmp_path}\n\tcontent {','.join(CONTENT)}\n".encode())[1]


def file(storage: Storage, path: str, data: bytes = b"x") -> Path:
    made = Path(storage.path, path)
    made.parent.mkdir(parents=True, exist_ok=True)
    made.write_bytes(data)
    return made


KEY, OTHER = "AQAAAAAAAAAAABAAAQIDBAUGBwgJCgsMDQ4PEA==", "AQAAAAAAAAAAABAAERERERERERERERERERERER=="
STORAGE = next(each for each in storages(b"zfspool: tank\n\tpool tank/data\n") if each.name == "tank")
