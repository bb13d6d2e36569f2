"""Publishing DNS challenges through a hook, and on a name server that the test runs on loopback."""

import socket
from concurrent.futures import ThreadPoolExecutor

import dns.message
import dns.query
import dns.rrset
import dns.tsig
import pytest

from cluster.acme import challenges
from cluster.errors import TaskFailed

NAME, SECRET = "_acme-challenge.a.example.test", "c2VjcmV0"


def hook(tmp_path, script):
    (program := tmp_path / "hook").write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o700)
    return {"HOOK": str(program), "USER": "top", "TOKEN": "top-secret"}


def test_a_hook_removes_its_record_after_a_failed_order_and_its_secrets_are_hidden(tmp_path):
    variables = hook(tmp_path, 'echo "$* $TOKEN" >> "$0.log"; echo "$TOKEN refused" >&2; [ "$1" = add ]')
    warnings = []
    with pytest.raises(KeyError), challenges.published("hook", variables, NAME, "proof", warnings.append):
        raise KeyError
    assert (tmp_path / "hook.log").read_text() == f"add {NAME} proof top-secret\nremove {NAME} proof top-secret\n"
    assert [each.rpartition(": ")[2] for each in warnings] == ["*** refused"]
    with (
        pytest.raises(TaskFailed, match="status 3"),
        challenges.published("hook", hook(tmp_path, "exit 3"), NAME, "", print),
    ):
        pass


@pytest.mark.parametrize("in_file", [False, True])
def test_signed_updates_add_and_delete_only_their_own_record_in_the_detected_zone(tmp_path, in_file):
    key = dns.tsig.Key("acme", SECRET, "hmac-sha512" if in_file else "hmac-sha256")
    (file := tmp_path / "key").write_text(
        f'key "acme" {{\n algorithm hmac-sha512;\n secret "{SECRET}";\n}};\n# key "old"\n'
    )
    given = {"NSUPDATE_KEY": str(file)} if in_file else {"NSUPDATE_KEY_NAME": "acme", "NSUPDATE_KEY_SECRET": SECRET}

    def answer():
        with server.accept()[0] as connection:
            request, _ = dns.query.receive_tcp(connection, keyring=key)
            response = dns.message.make_response(request)
            if not request.authority:
                response.authority.append(dns.rrset.from_text("example.test.", 1, "IN", "SOA", "ns. root. 1 1 1 1 1"))
            dns.query.send_tcp(connection, response)
        return request

    with socket.create_server(("127.0.0.1", 0)) as server, ThreadPoolExecutor(1) as pool:
        server.settimeout(30)
        requests = pool.submit(lambda: [answer() for _ in range(4)])
        given |= {"NSUPDATE_SERVER": "127.0.0.1", "NSUPDATE_SERVER_PORT": str(server.getsockname()[1])}
        with challenges.published("nsupdate", given, NAME, "proof", pytest.fail):
            pass
    assert [(each.had_tsig, str(each.zone[0].name), *map(str, each.update)) for each in requests.result()[1::2]] == [
        (True, "example.test.", f'{NAME}. 60 IN TXT "proof"'),
        (True, "example.test.", f'{NAME}. 0 NONE TXT "proof"'),
    ]
