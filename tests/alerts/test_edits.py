"""Changing an alert setting together with its secret."""

import pytest

from cluster.alerts import edits
from cluster.errors import InvalidInput, NotFound
from cluster.formats.sections import Section

PATH, SECRETS = "alerts.cfg", "priv/alerts.cfg"
OTHER, OTHER_SECRET = b"gotify: ops\n\turl https://g.example\n", b"gotify: ops\n\tsecret other\n"
FILES = {
    PATH: OTHER + b"\nntfy: ops\n\turl https://n.example/a\n",
    SECRETS: OTHER_SECRET + b"\nntfy: ops\n\tsecret own\n",
}


def edit(secret, url="https://n.example/b", user="bob@pve"):
    return edits.replaced(FILES.get, edits.Edit(Section("ntfy", "ops", {"url": url}), secret), user)


def test_a_secret_is_kept_replaced_or_deleted_and_those_of_other_targets_stay():
    public = {PATH: FILES[PATH].replace(b"/a\n", b"/b\n")}
    assert edit(None) == public
    assert edit("new") == public | {SECRETS: FILES[SECRETS].replace(b"own", b"new")}
    assert edit("") == public | {SECRETS: OTHER_SECRET}
    assert edits.removed(FILES.get, "ntfy", "ops") == {PATH: OTHER, SECRETS: OTHER_SECRET}
    with pytest.raises(NotFound):
        edits.removed(FILES.get, "smtp", "ops")


def test_a_stored_secret_does_not_follow_a_new_address_and_a_new_one_is_a_single_line():
    assert edit(None, "https://N.example:443/b") and edit("x" * 500, "https://m.example")
    moved = [(None, url) for url in ("https://m.example/a", "http://n.example:443/a", "https://n.example:8443/a")]
    for wrong in (*moved, ("a\nb",), (" a",), ("x" * 501,)):
        with pytest.raises(InvalidInput):
            edit(*wrong)
