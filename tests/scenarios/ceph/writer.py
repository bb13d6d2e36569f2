"""A guest that writes data which a test can verify."""

from demo import ceph
from demo.ceph import SOON_S
from demo.machines import Machine
from lab.guest import SECTOR

VMID = 100


class Writer:
    """A VM that writes the number N to its sector N, and then prints it. It does not retry a failed write."""

    def __init__(self, hosts, tools):
        self._hosts, self._tools = hosts, tools
        self.count = 0

    def writes_on(self, node):
        with Machine(self._hosts[node], VMID).serial() as serial, serial.makefile("rb") as lines:
            serial.settimeout(SOON_S)
            numbers = (int(line[6:10], 16) for line in lines if line.startswith(b"count="))
            first, second = next(numbers), next(numbers)
        assert self.count < first < second
        self.count = second

    def verify(self):
        data = self._tools.run("rbd", "export", "--no-progress", f"{ceph.POOL}/vm-{VMID}-disk-0", "-")
        found = [int.from_bytes(data[n * SECTOR : n * SECTOR + 2], "little") for n in range(1, self.count + 1)]
        assert found == list(range(1, self.count + 1))
