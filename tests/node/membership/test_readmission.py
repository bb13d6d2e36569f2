"""When a node queries the members, and what it adopts. `tests/campaign/` shows the same on real corosync."""

from types import SimpleNamespace

import pytest

from cluster.control.membership_requests import Admission, MembershipStatus
from cluster.corosync import conf
from cluster.membership import versions
from cluster.node.membership.member_queries import Responses
from cluster.node.membership.readmission import OFFER_EVERY, Readmission
from cluster.node.options import Options
from tests.corosync.test_conf import GOLDEN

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
        store = SimpleNamespace(is_open=True, clustered=True, is_listed=True, replica=self.replica)
        store.node_id, store.document, store.restart_engine = lambda: OWN.node_id, lambda: BASE, self.restart
        store.own_copy = lambda: versions.parse_or_none(options.configuration.read_bytes())
        super().__init__(options, store, lambda: False)
        self._queries = self

    async def query(self, _documents, skipped, _configuration, _deadline_s):
        self.skipped.append(skipped)
        return self.responses

    async def restart(self, _stop_s):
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


@pytest.mark.parametrize("source", ["admission", "response", "offer"])
@pytest.mark.parametrize("version", [4, 5, 6])
async def test_only_a_newer_file_is_adopted_or_a_committed_one_of_the_same_version(alpha, source, version):
    offered = text_of(version, conf.rename_cluster(BASE, "other"))
    statuses = {"admission": MembershipStatus(admission=Admission(offered, "now")), "offer": MembershipStatus()}
    alpha.responses = Responses({"beta": statuses.get(source, MembershipStatus(configuration=offered))})
    await alpha.looks(False)
    if source == "offer":
        alpha.on_offer(offered)
    await alpha.looks(False, False)
    is_adopted = version == 6 or (version, source) == (5, "admission")
    assert alpha.options.configuration.read_text() == (offered if is_adopted else text_of(5))
    assert alpha.restarts == is_adopted


async def test_a_file_that_does_not_list_this_node_is_not_adopted(alpha):
    other = text_of(9).replace(f"nodeid: {OWN.node_id}", "nodeid: 77")
    alpha.responses = Responses({"beta": MembershipStatus(configuration=other)})
    await alpha.looks(False, False)
    assert alpha.options.configuration.read_text() == text_of(5)
