"""Requests about ACME accounts, plugins and certificates. Those that return a string start a task."""

from __future__ import annotations

from typing import Literal

from cluster.control.request import Request
from cluster.secret import Secret

LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory"
DIRECTORIES = {
    "Let's Encrypt V2": LETS_ENCRYPT,
    "Let's Encrypt V2 Staging": "https://acme-staging-v02.api.letsencrypt.org/directory",
}


class AcmeAccounts(Request[list[dict[str, str]]], tag="acme.accounts"):
    user: str = "root@pam"


class ShowAcmeAccount(Request[dict[str, object]], tag="acme.account"):
    """Without its key."""

    name: str
    user: str = "root@pam"


class RegisterAcmeAccount(Request[str], tag="acme.register"):
    """Giving `tos_url` accepts the terms of service."""

    name: str
    contact: list[str]
    directory: str = LETS_ENCRYPT
    tos_url: str = ""
    eab_kid: str = ""
    eab_hmac_key: Secret = Secret()
    user: str = "root@pam"


class UpdateAcmeAccount(Request[str], tag="acme.update"):
    name: str
    contact: list[str] = []
    user: str = "root@pam"


class DeactivateAcmeAccount(Request[str], tag="acme.deactivate"):
    """`force` deletes the account even if the CA does not deactivate it."""

    name: str
    force: bool = False
    user: str = "root@pam"


class AcmeMeta(Request[dict[str, object]], tag="acme.meta"):
    directory: str = LETS_ENCRYPT
    user: str = "root@pam"


class AcmePlugins(Request[list[dict[str, str | int]]], tag="acme.plugins"):
    """Only root@pam gets `data`, which holds secrets."""

    user: str = "root@pam"


class AcmeApis(Request[dict[str, dict[str, str]]], tag="acme.apis"):
    """The variables of each DNS API, with descriptions."""


class SetAcmePlugin(Request[None], tag="acme.plugin-set"):
    """With a `type`, it creates the plugin. An empty value deletes its key."""

    id: str
    values: dict[str, Secret]
    type: Literal["", "dns", "standalone"] = ""
    digest: str = ""
    user: str = "root@pam"


class RemoveAcmePlugin(Request[None], tag="acme.plugin-remove"):
    id: str
    user: str = "root@pam"


class OrderCertificate(Request[str], tag="acme.order"):
    """`force` replaces a custom certificate."""

    force: bool = False
    user: str = "root@pam"


class RenewAcmeCertificate(Request[str], tag="acme.renew"):
    """`force` renews before it is due."""

    force: bool = False
    user: str = "root@pam"


class RevokeCertificate(Request[str], tag="acme.revoke"):
    user: str = "root@pam"
