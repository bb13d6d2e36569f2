"""The privileges that hold on every guest are exactly those that no single guest lacks."""

from hypothesis import given
from hypothesis import strategies as st

from cluster.access import user_cfg
from cluster.access.permissions import Permissions

ACCOUNTS = """\
user:alice@pve:1:0::::::
token:alice@pve!ci:0:1::
group:staff:alice@pve::
pool:lab::101,102:local:
pool:lab/inner::103::
"""
ENTRIES = st.builds(
    "acl:{}:{}:{}:{}:\n".format,
    st.sampled_from([1, 1, 0]),
    st.sampled_from(["/", "/", "/vms", "/vms/100", "/vms/101", "/pool", "/pool/lab", "/pool/lab/inner", "/storage"]),
    st.sampled_from(["alice@pve", "alice@pve!ci", "@staff"]),
    st.sampled_from(["Administrator", "PVEAuditor", "PVEVMUser", "NoAccess"]),
)


@given(st.lists(ENTRIES, max_size=6), st.sampled_from(["alice@pve", "alice@pve!ci", "root@pam", "nobody@pve"]))
def test_they_are_the_intersection_over_all_guests(entries, user):
    rules = Permissions(user_cfg.parse((ACCOUNTS + "".join(entries)).encode()))
    each = [set(rules.held(user, f"/vms/{guest_id}")) for guest_id in range(100, 105)]
    assert rules.held_on_every_guest(user) == set.intersection(*each)
