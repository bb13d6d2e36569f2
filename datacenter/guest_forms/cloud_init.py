"""The forms of a VM's Cloud-Init section."""

from __future__ import annotations

import re
from dataclasses import replace
from urllib.parse import unquote

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.guest_forms import common
from datacenter.guest_forms.common import single
from datacenter.guest_forms.form import Form, Summary, no_headline
from datacenter.guest_forms.inputs import Codec, Config, Input


def _password_summary(key: str, config: Config) -> Summary:
    return Summary("••••••••") if key in config else Summary(gettext("None"), is_default=True)


def _keys_summary(key: str, config: Config) -> Summary:
    """Each key by its comment, or else by its type."""
    found = re.findall(r"((?:ssh|ecdsa|sk)-\S+)[ \t]+[A-Za-z0-9+/=]+[ \t]*(.*)", unquote(config.get(key, "")))
    names = ", ".join(comment.strip() or type_ for type_, comment in found)
    return Summary(names or gettext("None"), is_default=not names)


def _snippet(part: str, label: str) -> Input:
    return Input(f"cicustom.{part}", label, placeholder=f"local:snippets/{part}.yaml", inline=False)


PASSWORD = replace(
    single("cipassword", _("Password"), kind="password", codec=Codec(lambda text, config: ""), detail=""),
    headline=_password_summary,
)
IP_CONFIG = Form(
    "ipconfig",
    _("IP config"),
    common.ip_inputs((("dhcp", "DHCP"),), (("dhcp", "DHCP"), ("auto", "SLAAC"))),
    series=("ipconfig",),
    headline=no_headline,
    optional=True,
)
FORMS = (
    single("ciuser", _("User"), placeholder=_("Default user of the image")),
    PASSWORD,
    replace(
        single(
            "sshkeys",
            _("SSH public keys"),
            kind="textarea",
            codec=Codec(lambda text, config: unquote(text), str.strip),
            hint=_("One key per line."),
            detail="",
        ),
        headline=_keys_summary,
    ),
    *common.dns_forms(_("Host settings")),
    single("ciupgrade", _("Upgrade packages")),
    IP_CONFIG,
    Form(
        "cicustom",
        _("Custom snippets"),
        (
            _snippet("user", _("User data")),
            _snippet("network", _("Network config")),
            _snippet("meta", _("Metadata")),
            _snippet("vendor", _("Vendor data")),
        ),
        headline=no_headline,
    ),
    single("citype", _("Format")),
)
