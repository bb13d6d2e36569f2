"""Reads the guests that the Guests page hands to its script."""

from __future__ import annotations

import json
import re
from html import unescape

from tests.waiting import until


def feed_of(html):
    """The feed's elements by name."""
    return {
        name: json.loads(unescape(text))
        for name, text in re.findall(r'<div id="guest-(\w+)" [^>]*>([\[{][^<]*)</div>', html)
    }


async def listed(reader):
    page = (await reader.get("/datacenter/machines")).content.decode()
    return {guest["vmid"]: guest for guest in feed_of(page)["snapshot"]["guests"]}


async def wait_for_statuses(reader, statuses):
    """Until the list has exactly these guests, by ID. A locked guest has the status "locked"."""

    async def matches():
        guests = await listed(reader)
        return {vmid: "locked" if "lock" in each else each["status"] for vmid, each in guests.items()} == statuses

    await until(matches, f"the list has {statuses}")
