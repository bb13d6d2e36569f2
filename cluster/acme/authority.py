"""The calls to an ACME certificate authority, through certbot's library. Blocking.

An account has `directory`, `location`, its RSA `key` in PEM, `tos`, and its status and contacts in `account`.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any
from urllib.parse import urlsplit

from acme import client, crypto_util, errors, messages
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from josepy.jwk import JWKRSA
from requests.adapters import HTTPAdapter

from cluster.acme import challenges
from cluster.acme.domains import STANDALONE
from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.tls_client import certificate_problem, client_context
from cluster.version import VERSION

REQUEST_S, VALIDATION_S, NONCE_TRIES = 20, 300, 5
Account = dict[str, Any]


class _TlsAdapter(HTTPAdapter):
    """Makes requests use Quire's client context, and with it the host's trust store."""

    def __init__(self) -> None:
        super().__init__()
        self._context = client_context()
        self._context.hostname_checks_common_name = False  # as in urllib3's own context

    def build_connection_pool_key_attributes(self, request: Any, verify: Any, cert: Any = None) -> Any:
        server, _ = super().build_connection_pool_key_attributes(request, verify, cert)
        return server, {"ssl_context": self._context, "cert_reqs": "CERT_REQUIRED"}

    def cert_verify(self, conn: Any, url: str, verify: Any, cert: Any) -> None:
        """The inherited method would add certifi's CAs to the context."""

    def send(self, request: Any, *args: Any, **kwargs: Any) -> Any:
        try:
            return super().send(request, *args, **kwargs)
        except OSError as error:
            if problem := certificate_problem(error, str(urlsplit(request.url).hostname)):
                raise TaskFailed(problem) from None
            raise


class _Network(client.ClientNetwork):
    def post(self, *args: Any, **kwargs: Any) -> Any:
        """The library retries a rejected nonce only once."""
        for _ in range(NONCE_TRIES):
            try:
                return super().post(*args, **kwargs)
            except messages.Error as error:
                if error.code != "badNonce":
                    raise
        return super().post(*args, **kwargs)


class Authority:
    def __init__(self, account: Account, log: Callable[[str], None], warn: Callable[[str], None]) -> None:
        self._account, self._log, self._warn = account, log, warn
        self._net: Any = _Network(user_agent=f"Quire/{VERSION}", timeout=REQUEST_S)
        self._net.session.mount("https://", _TlsAdapter())
        if "key" in account:
            self._net.key = JWKRSA.load(account["key"].encode())
            self._net.account = messages.RegistrationResource(body=messages.Registration(), uri=account["location"])
        directory = self._net.get(account["directory"]).json()
        self._meta: dict[str, Any] = dict(directory.get("meta", {}))
        self._client: Any = client.ClientV2(messages.Directory.from_json(directory), self._net)

    def meta(self) -> dict[str, Any]:
        return self._meta

    def register(self, contacts: Sequence[str], tos: str, eab_kid: str, eab_key: str) -> Account:
        if self._meta.get("termsOfService") and not tos:
            raise TaskFailed(Message("Accept the terms of service first: {url}", url=self._meta["termsOfService"]))
        key = rsa.generate_private_key(65537, 3072)
        self._net.key, binding = JWKRSA(key=key), None
        if eab_kid:
            public_key = self._net.key.public_key()
            binding = messages.ExternalAccountBinding.from_data(public_key, eab_kid, eab_key, self._client.directory)
        wanted = messages.NewRegistration.from_data(
            email=",".join(contacts) or None, terms_of_service_agreed=bool(tos), external_account_binding=binding
        )
        return self._stored(self._client.new_account(wanted)) | {"key": _pem(key)} | ({"tos": tos} if tos else {})

    def update(self, contacts: Sequence[str]) -> Account:
        if not contacts:
            return self._stored(self._client.query_registration(self._net.account))
        wanted = messages.Registration.from_data(email=",".join(contacts))
        return self._stored(self._client.update_registration(self._net.account, wanted))

    def deactivate(self) -> None:
        self._client.deactivate_registration(self._net.account)

    def revoke(self, certificate: str) -> None:
        try:
            self._client.revoke(x509.load_pem_x509_certificate(certificate.encode()), 0)
        except messages.Error as error:
            if error.code != "alreadyRevoked":
                raise

    def order(self, domains: Mapping[str, Mapping[str, Any]]) -> tuple[str, str]:
        """Each domain has `api`, `variables`, `alias` and `delay_s`. Returns the certificate chain and its key."""
        key = _pem(ec.generate_private_key(ec.SECP256R1()))
        order = self._client.new_order(crypto_util.make_csr(key.encode(), list(domains)))
        pending = [each.body for each in order.authorizations if each.body.status != messages.STATUS_VALID]
        with contextlib.ExitStack() as cleanup:
            for challenge in self._publish(pending, domains, cleanup):
                self._client.answer_challenge(challenge, challenge.response(self._net.key))
            self._log("Waiting for the certificate authority.")
            try:
                order = self._client.poll_and_finalize(order, datetime.now() + timedelta(seconds=VALIDATION_S))
            except errors.ValidationError as error:
                raise _not_validated(error.failed_authzrs[0].body) from None
        return order.fullchain_pem, key

    def _publish(
        self, pending: Sequence[Any], domains: Mapping[str, Mapping[str, Any]], cleanup: contextlib.ExitStack
    ) -> list[Any]:
        chosen, answers, delay_s = [], {}, 0
        for authorization in pending:
            name = authorization.identifier.value
            domain = domains[f"*.{name}" if authorization.wildcard else name]
            kind = "http-01" if domain["api"] == STANDALONE else "dns-01"
            challenge = next((each for each in authorization.challenges if each.chall.typ == kind), None)
            if challenge is None:
                raise TaskFailed(
                    Message("The certificate authority offers no {kind} for {name}.", kind=kind, name=name)
                )
            self._log(f"Validating {name} with {kind}.")
            chosen.append(challenge)
            value, record = challenge.validation(self._net.key), f"_acme-challenge.{domain['alias'] or name}"
            if kind == "http-01":
                answers[challenge.chall.path] = value
            else:
                cleanup.enter_context(
                    challenges.published(domain["api"], domain["variables"], record, value, self._warn)
                )
                delay_s = max(delay_s, domain["delay_s"])
        if delay_s:
            self._log(f"Waiting {delay_s} s for the DNS records to propagate.")
            time.sleep(delay_s)
        if answers:
            cleanup.enter_context(challenges.served(answers))
        return chosen

    def _stored(self, registration: Any) -> Account:
        record = {"status": str(registration.body.status), "contact": list(registration.body.contact)}
        return self._account | {"location": registration.uri, "account": record}


def _not_validated(authorization: Any) -> TaskFailed:
    name, failed = authorization.identifier.value, next(each for each in authorization.challenges if each.error)
    advice = (
        Message("Check that the name resolves to this node, and that firewalls allow port 80.")
        if failed.chall.typ == "http-01"
        else Message("Check the DNS plugin and its validation delay.")
    )
    return TaskFailed(
        Message("{name} was not validated: {reason}. {advice}", name=name, reason=failed.error.detail, advice=advice)
    )


def _pem(key: rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey) -> str:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    ).decode()
