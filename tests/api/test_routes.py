"""The route tree finds the same endpoints as trying every one."""

import re

from hypothesis import given
from hypothesis import strategies as st

from datacenter.api.dispatch import ROUTES
from datacenter.api.table import ENDPOINTS

PATHS = sorted({each.path for each in ENDPOINTS})
WORDS = sorted({word for path in PATHS for word in re.findall(r"[^/]+", path)} | {"{", "100"})


def tried(segments):
    return [each for each in ENDPOINTS if each.match(segments) is not None]


def test_every_path_is_found():
    for path in PATHS:
        segments = re.findall(r"[^/]+", re.sub(r"{.*?}", "x", path))
        assert ROUTES.matching(segments) == tried(segments) != []


@given(st.sampled_from(PATHS), st.data())
def test_a_changed_path_finds_what_trying_every_endpoint_finds(path, data):
    words = st.sampled_from(WORDS)
    segments = [data.draw(st.just(each) | st.just(each) | words) for each in re.findall(r"[^/]+", path)]
    segments += data.draw(st.lists(words, max_size=2))
    assert ROUTES.matching(segments) == tried(segments)
