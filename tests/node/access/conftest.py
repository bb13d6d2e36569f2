"""An account of the host, for tests that sign in through PAM."""

import random
import subprocess
import uuid

import pytest

PASSWORD = "correct horse battery"


@pytest.fixture
def account():
    """A host account for the test's time, with a password."""
    if subprocess.run(["id", "-u"], capture_output=True, text=True).stdout.strip() != "0":
        pytest.skip("making an account needs root")
    name = "qg" + uuid.uuid4().hex[:8]
    # `userdel` refuses while any process has the account's ID or one of its subordinate IDs, such as a process in
    # another test's container. So the account gets an unusual ID and no subordinate ones.
    uid = str(random.SystemRandom().randrange(40000, 60000))
    command = ["useradd", "-M", "-l", "-u", uid, "-K", "SUB_UID_COUNT=0", "-K", "SUB_GID_COUNT=0", "-s", "/bin/sh"]
    made = subprocess.run([*command, name], capture_output=True, text=True)
    if made.returncode != 0:
        pytest.skip("useradd does not work here: " + made.stderr.strip())
    try:
        subprocess.run(["chpasswd"], input=f"{name}:{PASSWORD}", text=True, check=True)
        yield name
    finally:
        subprocess.run(["userdel", name], check=True, capture_output=True)
