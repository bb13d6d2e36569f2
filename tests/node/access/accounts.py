"""Users, passwords and second factors."""

import time
from typing import Any

import pyotp
import pytest

from cluster.control import session_requests
from cluster.control.request import Request
from cluster.errors import Forbidden, QuireError
from tests.cast import ALICE
from tests.node.alone import Alone

BOB, CAROL, ADMIN = "bob@pve", "carol@pve", "admin@pve"
USERS = """\
user:bob@pve:1:0::::::
user:carol@pve:1:0::::::
user:admin@pve:1:0::::::
token:admin@pve!ci:0:1::
group:staff:admin@pve,carol@pve::
pool:lab::201::
pool:lab/sub::::
pool:prod::202::
role:Empty::
acl:1:/:admin@pve,admin@pve!ci:Administrator:
acl:1:/vms/200:bob@pve:PVEVMAdmin:
acl:1:/vms/202:bob@pve:PVEVMAdmin:
acl:1:/storage/nas:bob@pve:PVEDatastoreAdmin:
"""
POOL, POOL_ONLY = "acl:1:/pool/lab:bob@pve:PVEPoolAdmin:", "acl:0:/pool/lab:bob@pve:PVEPoolAdmin:"
ROOT = "root@pam"
PASSWORD = "correct horse"


async def refused(node: Alone, request: Request, error: type[QuireError] = Forbidden) -> str:
    with pytest.raises(error) as caught:
        await node.ask(request)
    return caught.value.message


SECRET = "JBSWY3DPEHPK3PXPJBSWY3DPEHPK3PXP"
ADDRESS = f"otpauth://totp/Quire:alice?secret={SECRET}&issuer=Quire"


def code(ahead: int = 0) -> str:
    totp = pyotp.TOTP(SECRET)
    return totp.generate_otp(int(time.time()) // 30 + ahead)


async def with_authenticator(node: Alone) -> str:
    """→ its id. The code it was proved by is of the step before, so that the one of now is still good."""
    wanted = session_requests.FactorAdd(ALICE, ALICE, "totp", "phone", totp=ADDRESS, value=code(-1), password=PASSWORD)
    made: str = (await node.ask(wanted))["id"]
    return made


async def half(node: Alone, user: str = ALICE) -> str:
    answer = await node.ask(session_requests.Login(user, PASSWORD))
    assert answer["NeedTFA"] == 1 and "cap" not in answer
    return str(answer["ticket"])


async def finish(node: Alone, half_ticket: str, answer: str, user: str = ALICE) -> Any:
    return await node.ask(session_requests.Login(user, answer, "", half_ticket))


async def written(node: Alone) -> None:
    writing = node.daemon.access.sessions._writing
    if writing is not None:
        await writing
