"""Masking a large file finds every secret, without one long regular expression call."""

import pytest

from cluster.store_files import masks
from cluster.store_files.catalog import declaration_of


@pytest.mark.parametrize("end", ["\n", "\0"])
def test_a_large_file_is_masked_in_whole_lines(end):
    text = "".join(f"# {' ' * (number % 50)}PassWord SECRET{end}" for number in range(2000))
    secrets = declaration_of("notes.txt").secrets
    masked = secrets.masked(text.encode())
    assert masked.decode() == text.replace("SECRET", masks.MASK) and secrets.count_masks(masked) >= 2000
    assert max(map(len, masks.chunks(text))) < 5000
