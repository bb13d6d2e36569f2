"""A node's certificates: when they are issued, and how the API lists them."""

from datetime import UTC, datetime

from cluster.node.acme.certificates import renewal_time_s
from cluster.node.certificates import certificate_authority as pki
from cluster.node.certificates.first_start import is_pristine, node_files
from cluster.node.certificates.listing import list_certificates
from tests.node.stored import store_with

NOW_S, DAY_S = 1_800_000_000, 86_400
ROOT_PEM, ROOT_KEY = pki.new_authority(datetime.fromtimestamp(NOW_S, UTC))
AUTHORITY = {"pve-root-ca.pem": ROOT_PEM, "priv/pve-root-ca.key": ROOT_KEY}
PEM, KEY = "nodes/alpha/pve-ssl.pem", "nodes/alpha/pve-ssl.key"
OWN = node_files(store_with({}).tree, "alpha", "192.0.2.1", NOW_S, pending=AUTHORITY)


def test_a_certificate_is_issued_only_if_it_is_unfit_or_on_request():
    tree = store_with(AUTHORITY | OWN).tree
    assert pki.belongs_together(OWN[PEM], OWN[KEY]) and node_files(tree, "alpha", "192.0.2.1", NOW_S) == {}
    assert node_files(tree, "alpha", "192.0.2.1", NOW_S, renew=True).keys() == {PEM, KEY}
    assert node_files(tree, "alpha", "192.0.2.2", NOW_S).keys() == {PEM, KEY}
    assert node_files(store_with({"pve-root-ca.pem": ROOT_PEM}).tree, "alpha", "192.0.2.1", NOW_S) == {}
    assert is_pristine(AUTHORITY | OWN, "alpha") and not is_pristine(AUTHORITY | OWN, "beta")


def test_the_list_describes_each_readable_certificate():
    tree = store_with(AUTHORITY | OWN | {"nodes/alpha/pveproxy-ssl.pem": "damaged"}).tree
    root, own = list_certificates(tree, "alpha")
    assert (root["filename"], own["filename"], own["pem"]) == ("pve-root-ca.pem", "pve-ssl.pem", OWN[PEM].decode())
    assert own["issuer"] == root["subject"] != own["subject"]
    assert own["notbefore"] == NOW_S - DAY_S and 729 <= (own["notafter"] - NOW_S) / DAY_S <= 731
    assert {"alpha", "192.0.2.1"} <= set(own["san"]) and root["san"] == []
    assert (own["public-key-type"], own["public-key-bits"]) == ("id-ecPublicKey", 256)


def test_acme_renews_with_a_third_of_the_lifetime_left_but_at_most_thirty_days():
    for days, left in ((6, 2), (90, 30), (365, 30)):
        assert renewal_time_s({"notbefore": NOW_S - days * DAY_S, "notafter": NOW_S}) == NOW_S - left * DAY_S
