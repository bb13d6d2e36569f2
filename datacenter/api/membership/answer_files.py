"""/cluster/config/answer-file: generate the installer's answer file for a new or a dead node."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from cluster.control.installation_requests import AnswerFile, CreateAnswerFile
from cluster.model import LINKS_MAX
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.membership.membership import ADD_TIMEOUT_S
from datacenter.api.permission import ROOT
from datacenter.api.types import NodeName, Password, Text


class AnswerParameters(Parameters, kw_only=True):
    name: NodeName
    password: Password
    reinstall: bool = False
    gone: bool = False
    cidr: Text = ""
    gateway: Text = ""
    nic: Text = ""
    plain_network: bool = msgspec.field(default=False, name="plain-network")
    domain: Text = ""
    dns: Text = ""
    disks: Text = ""
    filesystem: Literal["ext4", "xfs"] = "ext4"
    overwrite: bool = False
    copy_ssh_keys: bool = msgspec.field(default=False, name="copy-ssh-keys")
    copy_keyboard: bool = msgspec.field(default=False, name="copy-keyboard")
    hours: Annotated[int, msgspec.Meta(ge=1, le=720, description="a number of hours from 1 to 720")] = 24
    link0: Text = ""
    link1: Text = ""
    link2: Text = ""
    link3: Text = ""
    link4: Text = ""
    link5: Text = ""
    link6: Text = ""
    link7: Text = ""


async def create(call: Call, params: AnswerParameters) -> AnswerFile:
    values = msgspec.structs.asdict(params)
    links = {number: text for number in range(LINKS_MAX) if (text := values.pop(f"link{number}"))}
    request = CreateAnswerFile(password=Secret(values.pop("password")), links=links, user=call.user, **values)
    return await gateway.call(request, timeout_s=ADD_TIMEOUT_S)


ENDPOINTS = (
    Endpoint(
        "POST",
        "/cluster/config/answer-file",
        "Create an answer file with a join token, which installs a new node or reinstalls a dead one.",
        create,
        ROOT,
        AnswerParameters,
        AnswerFile,
        secret=True,
    ),
)
