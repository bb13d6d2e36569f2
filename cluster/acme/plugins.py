"""`priv/acme/plugins.cfg`: the ways to answer a challenge. A DNS plugin's `data` is KEY=value lines in base64. Pure."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping

from cluster.acme.domains import STANDALONE
from cluster.errors import wrong_field
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.formats.text import read_text
from cluster.message import Message

PATH = "priv/acme/plugins.cfg"
DELAY_S, DELAY_S_MAX = 30, 172800
OPTIONS = ("api", "data", "disable", "nodes", "validation-delay")
ALGORITHMS = ("hmac-sha256", "hmac-sha512", "hmac-sha384", "hmac-sha224", "hmac-sha1", "hmac-md5")
APIS = {
    "nsupdate": {
        "NSUPDATE_SERVER": "The primary name server",
        "NSUPDATE_SERVER_PORT": "Its port; 53 by default",
        "NSUPDATE_ZONE": "The zone; detected by default",
        "NSUPDATE_KEY_NAME": "The name of the TSIG key",
        "NSUPDATE_KEY_SECRET": "Its secret, in base64",
        "NSUPDATE_KEY_ALGORITHM": "Its algorithm; hmac-sha256 by default",
        "NSUPDATE_KEY": "Instead of those three, the path of a key file from tsig-keygen",
    },
    "hook": {"HOOK": "The path of a program that takes add or remove, the record's name and its value"},
}
_LINE = re.compile(r"""(?:export\s+)?(\w+)\s*=\s*(?:"(.*?)"|'(.*?)'|(.*?))(?:\s+#.*)?""", re.ASCII)
_LINE_LENGTH_MAX = 4096


def read(data: bytes) -> dict[str, Section]:
    return {STANDALONE: Section(STANDALONE, STANDALONE)} | {each.name: each for each in sections.parse(data).sections}


def changed(plugin: Section, values: Mapping[str, str]) -> Section:
    """An empty value deletes its key. Raises InvalidInput."""
    for key in values:
        if key not in (OPTIONS if plugin.kind == "dns" else ("disable", "nodes")):
            raise wrong_field(key, Message("is not supported"))
    compact = {key: ("," if key == "nodes" else "").join(re.findall(r"[^\s,;]+", text)) for key, text in values.items()}
    result = Section(
        plugin.kind, plugin.name, {key: text for key, text in (plugin.properties | compact).items() if text}
    )
    if plugin.kind == "dns":
        variables(result)
    return result


def uses_host_files(plugin: Section) -> bool:
    """If so, only root@pam may configure it."""
    return plugin.kind == "dns" and bool(variables(plugin).keys() & {"HOOK", "NSUPDATE_KEY"})


def delay_s(plugin: Section) -> int:
    text = plugin.properties.get("validation-delay", "").partition("#")[0].strip() or str(DELAY_S)
    if not re.fullmatch(r"[0-9]{1,6}", text) or int(text) > DELAY_S_MAX:
        raise wrong_field("validation-delay", Message("must be like {example}", example=DELAY_S))
    return int(text) if plugin.kind == "dns" else 0


def api_of(plugin: Section) -> str:
    return plugin.properties.get("api", "").partition("#")[0].strip().lower() if plugin.kind == "dns" else plugin.kind


def data_text(plugin: Section) -> str:
    return read_text(_decoded("data", plugin.properties.get("data", "").partition("#")[0].strip())).text


def variables(plugin: Section) -> dict[str, str]:
    """Of a DNS plugin. Raises InvalidInput, which never quotes a value."""
    if (api := api_of(plugin)) not in APIS:
        raise wrong_field("api", Message("must be nsupdate or hook; a hook can call any DNS provider"))
    found = _assignments(data_text(plugin))
    if api == "hook":
        if not found.get("HOOK", "").startswith("/"):
            raise wrong_field("data", Message("{key} must be an absolute path.", key="HOOK"))
        return found
    found = {key.upper(): value for key, value in found.items() if value}
    _check_nsupdate(found)
    return found


def _check_nsupdate(found: Mapping[str, str]) -> None:
    key = {"NSUPDATE_KEY_NAME", "NSUPDATE_KEY_SECRET"}
    if missing := sorted({"NSUPDATE_SERVER", *(key if key & found.keys() else ())} - found.keys()):
        raise wrong_field("data", Message("{key} is missing.", key=missing[0]))
    if unknown := sorted(found.keys() - APIS["nsupdate"].keys()):
        raise wrong_field("data", Message("{key} is not a known setting.", key=unknown[0]))
    port = found.get("NSUPDATE_SERVER_PORT", "53")
    if not re.fullmatch(r"[0-9]{1,5}", port) or not 0 < int(port) < 65536:
        raise wrong_field("data", Message("{key} is invalid.", key="NSUPDATE_SERVER_PORT"))
    if found.get("NSUPDATE_KEY_ALGORITHM", ALGORITHMS[0]).lower() not in ALGORITHMS:
        raise wrong_field("data", Message("{key} is invalid.", key="NSUPDATE_KEY_ALGORITHM"))
    _decoded("NSUPDATE_KEY_SECRET", found.get("NSUPDATE_KEY_SECRET", ""))


def _decoded(key: str, text: str) -> bytes:
    try:
        return base64.b64decode(text, validate=True)
    except ValueError:
        raise wrong_field("data", Message("{key} must be base64.", key=key)) from None


def _assignments(text: str) -> dict[str, str]:
    found = {}
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if not line or line.startswith("#"):
            continue
        if len(line) > _LINE_LENGTH_MAX or "\0" in line or not (match := _LINE.fullmatch(line)):
            raise wrong_field("data", Message("Line {number} is not like KEY=value.", number=number))
        found[match[1]] = match[2] or match[3] or match[4] or ""
    return found
