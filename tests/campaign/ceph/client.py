"""A Ceph client that runs on a node with Debian's Python. It answers one line of JSON with one line."""

import json
import sys
import time

import rados

OBJECTS = 256  # enough to reach each of 32 placement groups


class Probe:
    """Each round reads all objects and then overwrites them. Requests that hang are awaited again in the next one."""

    def __init__(self, cluster):
        self.cluster, self.context, self.pending = cluster, None, []
        self.round, self.lost = 0, []

    def __call__(self, pool, timeout_s):
        """Whether all requests have completed, and the objects that have lost an acknowledged write."""
        self.context = self.context or self.cluster.open_ioctx(pool)
        end_s = time.monotonic() + timeout_s
        for begin in (self.read, self.write, None):
            while not all(each.is_complete() for each in self.pending):
                if time.monotonic() > end_s:
                    return {"can_write": False, "lost": self.lost}
                time.sleep(0.02)
            self.pending = [begin(f"campaign.{each}") for each in range(OBJECTS)] if begin else []
            self.round += begin == self.write
        return {"can_write": True, "lost": self.lost}

    def read(self, name):
        def compare(_completion, data, expected=self.round):
            if int(data or 0) != expected:
                self.lost.append(name)

        return self.context.aio_read(name, 8, 0, compare)

    def write(self, name):
        return self.context.aio_write_full(name, b"%08d" % (self.round + 1))


def main():
    cluster = rados.Rados(conffile="/etc/ceph/ceph.conf", conf={"rados_mon_op_timeout": "30", "ms_max_backoff": "1"})
    cluster.connect()
    probe = Probe(cluster)
    for line in sys.stdin:
        request = json.loads(line)
        if "probe" in request:
            response = probe(request["probe"], request["timeout_s"])
        else:
            status, output, text = cluster.mon_command(json.dumps({"format": "json", **request}), b"")
            response = {"status": status, "output": output.decode(), "text": text}
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
