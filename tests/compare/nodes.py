"""One node under comparison, used only from outside: through its API and a root shell."""

import http.client
import json
import os
import re
import select
import shlex
import subprocess
import time
from dataclasses import dataclass, field
from urllib.parse import quote, urlencode, urlsplit

from demo.connections import TRUSTING

NODE = "alpha"  # the node's name in steps and results, whatever it is called
ROOT = "root@pam"
CALL_S, TASK_S = 120, 300


class Broken(Exception):
    """The node cannot take part in the comparison."""


@dataclass
class Result:
    """`status` is the HTTP status or the exit code, and `task` the exit status of a task that the step started."""

    status: int
    data: object = None
    error: str = ""
    fields: dict = field(default_factory=dict)
    task: str | None = None
    task_type: str = ""

    @property
    def accepted(self):
        return self.status in (0, 200)

    @property
    def succeeded(self):
        return self.accepted and (self.task is None or self.task == "OK" or self.task.startswith("WARNINGS"))

    @property
    def reason(self):
        fields = (f"{name}: {text}" for name, text in sorted(self.fields.items()))
        return " ".join(" ".join([self.task or self.error, *fields]).split())


class Shell:
    """One `sh` for all scripts, because a new SSH connection takes longer than most steps."""

    def __init__(self, enter):
        self._process = subprocess.Popen([*enter, "sh"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._send('output=$(mktemp -d); trap "rm -r $output" EXIT; export LC_ALL=C.UTF-8 TZ=UTC')

    def export(self, name, value):
        self._send(f'export {name}="{value}"')

    def run(self, script):
        """The exit code, the standard output and the standard error."""
        self._send(
            f"timeout {TASK_S} sh -c {shlex.quote(script)} </dev/null >$output/1 2>$output/2\n"
            "printf '%12d%12d%12d' $? $(stat -c %s $output/1 $output/2); cat $output/1 $output/2"
        )
        code, *sizes = map(int, self._read(36).split())
        return code, *(_decoded(self._read(size)) for size in sizes)

    def output(self, script):
        code, output, errors = self.run(f"set -e\n{script}")
        if code:
            raise Broken(f"{script[:200]} failed: {errors}")
        return output

    def close(self):
        self._process.communicate(timeout=CALL_S)

    def _send(self, line):
        self._process.stdin.write(f"{line}\n".encode())
        self._process.stdin.flush()

    def _read(self, size):
        data, pipe = b"", self._process.stdout.fileno()
        while len(data) < size:
            if not select.select([pipe], [], [], TASK_S + CALL_S)[0] or not (more := os.read(pipe, size - len(data))):
                raise Broken("the root shell does not respond")
            data += more
        return data


class Node:
    def __init__(self, url, password, shell):
        self.shell, self._address = shell, urlsplit(url).netloc
        self._headers, self._passwords, self.name = {}, {ROOT: password}, NODE
        self._connection, self._used_s = None, 0.0
        names = [row["node"] for row in self.must("GET", "/nodes")]
        if len(names) != 1:
            raise Broken(f"{url} is in a cluster of {len(names)} nodes. Use a standalone node.")
        self.name = names[0]

    def add_login(self, user, password):
        self._passwords[user] = password
        self._headers.pop(user, None)

    def must(self, method, path, /, **parameters):
        result = self.call(method, path, parameters)
        if not result.succeeded:
            raise Broken(f"{method} {path} failed on {self._address}: {result.reason}")
        return result.data

    def call(self, method, path, parameters, user=ROOT, as_json=False):
        """Waits for the task that the call starts."""
        path, parameters = _renamed([path, parameters], NODE, self.name)
        if user not in self._headers:
            self._sign_in(user)
        result = self._exchange(method, path, parameters, self._headers[user], as_json)
        if result.status == 401:  # tickets expire
            self._sign_in(user)
            result = self._exchange(method, path, parameters, self._headers[user], as_json)
        if method != "GET" and isinstance(result.data, str) and result.data.startswith("UPID:"):
            result.task, result.task_type = self._wait(result.data), ":".join(result.data.split(":")[5:7])
        elif method != "GET" and path.startswith("/nodes/") and result.accepted:  # some do not return their task
            for task in self.must("GET", f"/nodes/{NODE}/tasks", source="active"):
                self._wait(task["upid"])
        return Result(**_renamed(vars(result), self.name, NODE))

    def command(self, words):
        code, output, errors = self.shell.run(shlex.join(_renamed(words, NODE, self.name)))
        return Result(code, *_renamed([output, errors], self.name, NODE))

    def close(self):
        self._disconnect()
        self.shell.close()

    def _sign_in(self, user):
        result = self._exchange("POST", "/access/ticket", {"username": user, "password": self._passwords[user]}, {})
        if not result.accepted:
            raise Broken(f"{user} cannot sign in to {self._address}: {result.reason}")
        self._headers[user] = {
            "Cookie": f"PVEAuthCookie={quote(result.data['ticket'], safe='')}",
            "CSRFPreventionToken": result.data["CSRFPreventionToken"],
        }

    def _wait(self, upid):
        began_s = time.monotonic()
        while (waited_s := time.monotonic() - began_s) < TASK_S:
            status = self.must("GET", f"/nodes/{NODE}/tasks/{quote(upid, safe='')}/status")
            if status["status"] == "stopped":
                return status["exitstatus"]
            time.sleep(min(0.03 + waited_s / 4, 1))
        raise Broken(f"{upid} did not end within {TASK_S} s")

    def _exchange(self, method, path, parameters, headers, as_json=False):
        body, form = None, urlencode(parameters, doseq=True)
        if method in ("GET", "DELETE"):
            path += f"?{form}" if form else ""
        else:
            body = json.dumps(parameters) if as_json else form
            headers = headers | {"Content-Type": "application/" + ("json" if as_json else "x-www-form-urlencoded")}
        if time.monotonic() - self._used_s > 2:  # pveproxy closes idle connections, and a write must not be sent twice
            self._disconnect()
        if self._connection is None:
            self._connection = http.client.HTTPSConnection(self._address, context=TRUSTING, timeout=CALL_S)
        self._connection.request(method, f"/api2/json{path}", body, headers)
        response = self._connection.getresponse()
        content, self._used_s = response.read(), time.monotonic()
        if response.getheader("Connection", "").lower() != "keep-alive":  # pveproxy closes it without notice
            self._disconnect()
        is_json = "json" in response.getheader("Content-Type", "") and content
        envelope = json.loads(content) if is_json else {}
        error = "" if response.status == 200 else envelope.get("message") or response.reason
        return Result(response.status, envelope.get("data"), error, envelope.get("errors") or {})

    def _disconnect(self):
        if self._connection:
            self._connection.close()
        self._connection = None


def _decoded(data):
    """Proxmox VE writes some files in Latin-1, if their text allows it."""
    text = data.decode(errors="surrogateescape")
    return re.sub("[\udc80-\udcff]", lambda byte: chr(ord(byte[0]) - 0xDC00), text)


def _renamed(value, old, new):
    return value if old == new else json.loads(re.sub(rf"\b{re.escape(old)}\b", new, json.dumps(value)))
