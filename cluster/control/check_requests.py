"""Requests for preflight checks, host checks and the comparison of all nodes.

A check that returns an ID runs in the background, and publishes its progress under the topic `check`."""

from dataclasses import dataclass
from typing import NotRequired, Required, TypedDict

from cluster.control.request import Request
from cluster.health.findings import Finding
from cluster.health.survey import SurveyResult as SurveyResult  # the site may import only from here
from cluster.secret import Secret


class CheckResult(TypedDict):
    """A check result. `severity` is ok, info, warning or error. `fix` identifies a fix that a client can apply:
    remove-leftovers (DELETE /cluster/config/leftovers), choose-address, or empty. Host checks also return `command`, a
    shell command that applies the advice on `node`, or an empty string."""

    code: str
    severity: str
    sentence: str
    firm: bool
    node: str
    why: str
    advice: str
    fix: str
    command: NotRequired[str]


class CheckStarted(TypedDict):
    id: str


class CheckHost(Request[list[CheckResult]], tag="check.host"):
    node: str


class CheckCreate(Request[CheckStarted], tag="check.create"):
    links: dict[int, str] = {}
    user: str = "root@pam"


class CheckJoin(Request[CheckStarted], tag="check.join"):
    """Checks a join from both sides. The fields are as in JoinCluster."""

    hostname: str
    fingerprint: str
    password: Secret = Secret()
    links: dict[int, str] = {}
    nodeid: int | None = None
    token: Secret = Secret()
    cluster_uuid: str = ""
    user: str = "root@pam"
    replace: bool = False


class CheckMembers(Request[CheckStarted], tag="check.members"):
    """Like VerifyCluster, but in the background."""

    user: str = "root@pam"


@dataclass
class CheckProgress:
    id: str
    kind: str
    done: bool
    findings: list[Finding]


class CheckState(Request[CheckProgress], tag="check.state"):
    """Waits up to `wait_s` until the check is done or has more than `after` findings."""

    id: str
    after: int = -1
    wait_s: float = 0
    user: str = "root@pam"


class LeftoversRemoved(TypedDict):
    """`backup` is the name of the directory among this node's backups, or empty if there was nothing to back up."""

    backup: str
    files: list[str]


class RemoveLeftovers(Request[LeftoversRemoved], tag="check.remove-leftovers"):
    """Moves the files that a previous cluster left on this node into a backup."""

    user: str = "root@pam"


class MembersPreflight(Request[SurveyResult], tag="check.as-member"):
    """A joining node has all members test their connections to it."""

    node: str
    address: str
    port: int
    nonce: str
    links: dict[int, str] = {}
    user: str = "root@pam"


class TokenPreflight(Request[SurveyResult], tag="join-token.preflight"):
    """Like MembersPreflight, authenticated by a join token."""

    token: Secret
    cluster: str
    time: int
    node: str
    address: str
    port: int
    nonce: str
    links: dict[int, str] = {}


class CheckNode(Request[list[CheckResult]], tag="cluster.check"):
    """Checks whether this node is healthy, or ready to become a member."""


class VerifiedNode(TypedDict, total=False):
    """The state reported by a node. For a node that did not respond, only `name` and `online` are set."""

    name: Required[str]
    online: Required[bool]
    config_version: int
    config_digest: str
    revision: list[int]
    store_digest: str
    version: str
    corosync: str
    certificate: str
    clock_ms: int


class VerificationResult(TypedDict):
    nodes: list[VerifiedNode]
    findings: list[Finding]


class VerifyCluster(Request[VerificationResult], tag="cluster.verify"):
    """Compares the configuration, key, store, certificate, version and clock of all nodes."""
