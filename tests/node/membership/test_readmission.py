"""When a node queries the members, and what it adopts. `tests/campaign/` shows the same on real corosync."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from cluster.control.membership_requests import Admission, MembershipStatus
from cluster.corosync import conf
from cluster.engine.base import LoadedConfig
from cluster.errors import Unavailable
from cluster.membership import versions
from cluster.membership.links import trial
from cluster.node.engine.connection import NoService
from cluster.node.membership.host_configuration import HostConfiguration
from cluster.node.membership.member_queries import Responses
from cluster.node.membership.readmission import OFFER_EVERY, Readmission
from cluster.node.options import Options
from cluster.replica.tree import Tree
from tests.corosync.examples import GOLDEN

BASE = conf.parse(GOLDEN)
OWN = BASE.nodes()[0]


def text_of(version, document=BASE):
    return conf.render(conf.with_version(document, version))


class Alpha(Readmission):
    """A node with version 5 and the key "now", whose queries receive `responses`."""

    def __init__(self, folder):
        self.options = options = Options(OWN.name, folder, "127.0.0.1", engine="loopback", corosync_dir=folder)
        options.authkey.write_bytes(b"now")
        options.configuration.write_text(text_of(5))
        self.skipped, self.restarts, self.responses = [], 0, Responses(strangers={"beta": "127.0.0.2"})
        self.replica = SimpleNamespace(writable=True, members={OWN.node_id})
        self.replica.machine = SimpleNamespace(uncommitted_writes=lambda _path: [])
        store = SimpleNamespace(is_open=True, clustered=True, is_listed=True, replica=self.replica)
        store.node_id, store.document, store.restart_engine = lambda: OWN.node_id, lambda: BASE, self.restart
        store.engine_document = lambda: store.document()
        store.own_copy = lambda: versions.parse_or_none(options.configuration.read_bytes())
        store.tree = SimpleNamespace(read=lambda _path: None)
        super().__init__(options, store, lambda: False)
        self._queries = self

    async def query(self, _documents, skipped, _configuration, _deadline_s):
        self.skipped.append(skipped)
        return self.responses

    async def restart(self):
        self.restarts += 1

    async def looks(self, *writable):
        """Returns how often all members were queried meanwhile."""
        self.skipped = []
        for self.replica.writable in writable:
            await self.look_again()
        return self.skipped.count(())


@pytest.fixture
def alpha(tmp_path):
    return Alpha(tmp_path)


async def test_a_node_that_is_read_only_for_a_moment_sends_no_query(alpha):
    """That happens at every membership change, when all nodes would query each other."""
    assert await alpha.looks(False, True, False, True) == 0


async def test_a_node_that_stays_read_only_queries_the_members(alpha):
    assert await alpha.looks(True, False, False, False) == 2


async def test_a_writable_node_contacts_only_the_missing_ones(alpha):
    await alpha.looks(*[True] * OFFER_EVERY)
    assert alpha.skipped == [{OWN.node_id}]


async def test_an_unknown_certificate_is_named_while_it_is_presented(alpha):
    await alpha.looks(False, False)
    assert "presented by beta at 127.0.0.2" in alpha.refusal
    alpha.responses = Responses()
    await alpha.looks(False)
    assert alpha.refusal == ""


async def test_an_unknown_certificate_is_forgotten_once_this_node_was_writable(alpha):
    """A joining node presents its former certificate for a moment."""
    await alpha.looks(False, False, True)
    alpha.replica.writable = False
    assert alpha.refusal == ""


async def test_members_with_another_key_are_named(alpha):
    alpha.responses = Responses(other_keys={"gamma", "beta"})
    await alpha.looks(False, False)
    assert "reaches beta and gamma, but their cluster keys differ" in alpha.refusal


@pytest.mark.parametrize(("key", "restarts"), [("next", 1), ("now", 0)])
async def test_a_readmitted_node_takes_the_current_key(alpha, key, restarts):
    await alpha.readmit(Admission(text_of(5), key))
    assert (alpha.options.authkey.read_text(), alpha.restarts) == (key, restarts)


OTHER = conf.rename_cluster(BASE, "other")


@pytest.mark.parametrize(("version", "expected"), [(4, 5), (5, 5), (6, 6)])
async def test_the_content_of_a_member_with_quorum_is_adopted_but_never_a_lower_version(alpha, version, expected):
    alpha.responses = Responses({"beta": MembershipStatus(admission=Admission(text_of(version, OTHER), "now"))})
    await alpha.looks(False, False, False)
    assert (alpha.options.configuration.read_text(), alpha.restarts) == (text_of(expected, OTHER), 1)
    assert alpha.options.configuration.with_name("corosync.conf.replaced").read_text() == text_of(5)


async def test_a_member_that_is_behind_this_nodes_store_is_believed_only_the_second_time(alpha):
    alpha._local_store.document = lambda: conf.parse(text_of(5))
    alpha.responses = Responses({"beta": MembershipStatus(admission=Admission(text_of(4, OTHER), "former"))})
    await alpha.looks(False, False)
    assert (alpha.options.configuration.read_text(), alpha.options.authkey.read_bytes()) == (text_of(5), b"now")
    await alpha.looks(False)
    assert alpha.options.configuration.read_text() == text_of(5, OTHER)


@pytest.mark.parametrize("is_response", [True, False])
@pytest.mark.parametrize(
    ("committed", "version", "expected"),
    [
        (4, 4, text_of(5)),
        (5, 5, text_of(5)),
        (6, 6, text_of(6, OTHER)),
        (5, 50, text_of(50)),
        (6, 9, text_of(9, OTHER)),
    ],
    ids=["older", "equal", "newer", "edited", "newer and edited"],
)
async def test_without_quorum_only_newer_commits_and_the_highest_version_are_adopted(
    alpha, is_response, committed, version, expected
):
    offer = MembershipStatus(configuration=text_of(committed, OTHER), version=version)
    alpha.responses = Responses({"beta": offer} if is_response else {})
    await alpha.looks(False)
    if not is_response:
        alpha.on_offer(offer)
    await alpha.looks(False, False)
    assert (alpha.options.configuration.read_text(), alpha.restarts) == (expected, expected != text_of(5))
    assert alpha.offered.config_version == committed


@pytest.mark.parametrize(("fallback", "offered"), [(text_of(5), 5), (text_of(9), BASE.config_version)])
def test_a_node_that_has_reverted_a_link_change_offers_the_fallback(alpha, fallback, offered):
    alpha._local_store.tree.read = lambda _path: trial.encode(trial.Trial("id", "root@pam", 0, 20, fallback, ""))
    assert conf.parse(alpha.offer().configuration).config_version == offered


async def test_an_admission_supersedes_an_earlier_offer(alpha):
    alpha.offered = conf.parse(text_of(6, OTHER))
    await alpha.readmit(Admission(text_of(7), "now"))
    assert alpha.offered.config_version == 7


async def test_a_file_that_does_not_list_this_node_is_not_adopted(alpha):
    other = text_of(9).replace(f"nodeid: {OWN.node_id}", "nodeid: 77")
    alpha.responses = Responses({"beta": MembershipStatus(configuration=other)})
    await alpha.looks(False, False)
    assert alpha.options.configuration.read_text() == text_of(5)


async def test_a_failed_node_that_cannot_update_its_file_stops_corosync(tmp_path):
    alpha = Alpha(tmp_path)
    alpha._local_store.stop_if_failed = AsyncMock()
    (tmp_path / ".corosync.conf.new").mkdir()
    with pytest.raises(Unavailable, match="cannot be written"):
        await alpha.install(conf.parse(text_of(6)))
    assert (alpha._local_store.stop_if_failed.await_count, alpha.restarts) == (1, 0)


async def test_an_admission_from_before_a_commit_does_not_confirm_an_outdated_one(alpha):
    """The member hung during the commit, and repeats what it said before."""
    before = Admission(text_of(4, OTHER), "now")
    alpha.options.configuration.write_text(before.corosync_conf)
    await alpha.readmit(before)
    alpha.options.configuration.write_text(text_of(5))
    alpha._local_store.document = lambda: conf.parse(text_of(5))
    await alpha.readmit(before)
    assert (alpha.options.configuration.read_text(), alpha.restarts) == (text_of(5), 0)


def reconciler(alpha):
    """For a store that has committed version 5."""
    store = alpha._local_store
    store.document, store.tree = lambda: conf.parse(text_of(5)), Tree()
    engine = SimpleNamespace(configuration=AsyncMock(return_value=LoadedConfig(5)))
    store.connection = SimpleNamespace(connected=True, idle=False, engine=engine, service=NoService())
    return HostConfiguration(alpha.options, store, None, alpha, None, None, lambda: False)._reconcile


async def adopt_outdated(alpha):
    for _ in range(2):
        await alpha.readmit(Admission(text_of(4, OTHER), "now"))


async def test_an_adopted_file_gives_way_to_the_commit_of_the_same_version(alpha):
    reconcile, edit = reconciler(alpha), "# in progress\n" + text_of(5)
    alpha.options.configuration.write_text(edit)
    await adopt_outdated(alpha)
    obstacle = alpha.options.configuration.with_name(".corosync.conf.new")
    obstacle.mkdir()
    alpha._local_store.stop_if_failed = AsyncMock()
    with pytest.raises(Unavailable):
        await reconcile()
    obstacle.rmdir()
    await reconcile()
    await reconcile()
    assert (alpha.options.configuration.read_text(), alpha.restarts) == (text_of(5), 2)
    assert alpha.options.configuration.with_name("corosync.conf.replaced").read_text() == edit


@pytest.mark.parametrize("origin", ["edit", "repair"])
async def test_an_administrators_file_with_the_committed_version_stays(alpha, origin):
    reconcile, own = reconciler(alpha), text_of(5, conf.rename_cluster(BASE, "own"))
    await adopt_outdated(alpha)
    if origin == "edit":
        alpha.options.configuration.write_text(own)
    else:
        await alpha.install(conf.parse(own))
    await reconcile()
    assert alpha.options.configuration.read_text() == own
