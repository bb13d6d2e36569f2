"""Sends a valid request to every endpoint, and opens every page, before and after a simulated cluster has grown."""

import asyncio
import contextlib
import html
import re
from functools import partial

from cluster.errors import Forbidden, QuireError
from cluster.replica.operations import Mkdir, Write
from datacenter.api.parameters import WrongBody
from datacenter.api.table import ENDPOINTS
from demo.bench.stalls import examples
from demo.bench.stalls.node import DEADLINE_S, Node
from demo.bench.stalls.sandbox import NoProgram
from demo.bench.stalls.sweep import BEGUN_S, FINISHED_S
from tests.datacenter.reader import Reader
from tests.scaling.counter import BYTES_PER_STEP, WorkCounter
from tests.scaling.exemptions import is_about_all
from tests.scaling.sizes import LARGE, SMALL, compare
from tests.security.urls import PAGES, filled

FIRST_ID = 1000
TRIES = 3
LINK = re.compile(r'(?:href|hx-get)="(/(?!static/|manual|api2/)[^"#]*)')
# What distinguishes two URLs of one page: an ID or a name of the same kind, and the values in a query.
VARYING = re.compile(r"UPID[^/]*|(?<==)[^&]*")
OTHER_OBJECTS = re.compile(r"\b(1[0-9]{3}|10[1-9]|202|beta)\b")  # they have the same pages as VM 100, CT 200 and alpha
CONFIG = "name: guest{id}\nmemory: 32\nonboot: 1\ntags: web\nscsi0: local:{id}/vm-{id}-disk-0.raw,size=1M\n{nic}\n"
FOLDERS = ("nodes/alpha/qemu-server", "nodes/beta/qemu-server", "nodes/alpha/qemu-server", "nodes/beta/lxc")
DOMAIN = "<domain><memory>32</memory></domain>"


class Cluster:
    def __init__(self):
        self._node, self._counter, self._guests, self._changes = Node(), WorkCounter(), 0, 0

    async def measure(self, part, only):
        """Each part has its own node, because writes lengthen the logs that reads return."""
        await self._node.start()
        await self._node.deploy_ceph()
        await self._grow_to(SMALL)
        requests = await self._requests(part, only)
        small = {name: await self._count(each, is_warm=part == "pages") for name, each in requests.items()}
        await self._grow_to(LARGE)
        for name, request in requests.items():
            for _ in range(TRIES):  # a cache may have been cold, or a wait longer
                if not (growth := compare(name, small[name], await request())).causes:
                    break
            yield growth
        await self._node.stop()

    async def _requests(self, part, only):
        if part == "pages":
            self._reader = Reader(self._node, examples.ADMINISTRATOR)
            found = {url: partial(self._open, url) for url in await self._crawl(only)}
        else:
            endpoints = (each for each in ENDPOINTS if (each.method == "GET") == (part == "reads"))
            found = {examples.label(each): partial(self._call, each) for each in endpoints}
        return {name: each for name, each in found.items() if re.search(only, name) and not is_about_all(name)}

    async def _count(self, request, *, is_warm):
        if not is_warm:  # the first request imports modules and starts services
            await request()
        return await request()

    async def _grow_to(self, count):
        """Half of the guests run on this node, and half on a peer."""
        daemon, operations = self._node.daemon, []
        added, self._guests = range(FIRST_ID + self._guests, FIRST_ID + count), count
        for guest_id in added:
            folder = FOLDERS[guest_id % len(FOLDERS)]
            nic = f"net0: virtio=BC:24:11:{guest_id.to_bytes(3).hex(':').upper()},bridge=vmbr0"
            config = b"onboot: 1\n" if folder.endswith("lxc") else CONFIG.format(id=guest_id, nic=nic).encode()
            operations += [Mkdir(folder, parents=True), Write(f"{folder}/{guest_id}.conf", config)]
        await daemon.local_store.driver.propose(operations, user=examples.ROOT, door="api")
        for guest_id in added[::2]:
            await daemon.hypervisor.start(guest_id, DOMAIN)
        async with asyncio.timeout(DEADLINE_S):
            while sum(len(each.machines) for each in daemon.publisher.state.nodes) < count:  # noqa: ASYNC110
                await asyncio.sleep(0.05)
        await self._node.save()

    async def _crawl(self, only):
        """One URL of every page and dialog."""
        urls, seen, found = [*map(filled, PAGES), "/machines/200"], set(), {}
        for url in urls:
            page = VARYING.sub("", url)
            if url in seen or page in found or OTHER_OBJECTS.search(url) or not re.search(only, url):
                continue
            seen.add(url)
            response = await self._get(url)
            if response.status_code == 200 and not response.streaming:
                found[page] = url
                urls += map(html.unescape, LINK.findall(response.text))
        return list(found.values())

    async def _change_another_guest(self):
        """A cache that any change of the store empties is no help on a busy cluster."""
        self._changes += 1
        path = f"nodes/beta/qemu-server/{FIRST_ID + 1}.conf"
        config = CONFIG.format(id=FIRST_ID + 1, nic=f"cpuunits: {self._changes}").encode()
        await self._node.daemon.local_store.driver.propose([Write(path, config)], user=examples.ROOT, door="api")

    async def _get(self, url):
        """In its own task, because the site keeps the user's ticket in the context."""
        return await asyncio.create_task(self._reader.get(url))

    async def _open(self, url):
        await self._change_another_guest()
        with self._counter.counting():
            response = await self._get(url)
        self._counter.steps["the page"] += len(response.content) // BYTES_PER_STEP
        return self._counter.steps

    async def _call(self, endpoint):
        node, given = self._node, examples.request(endpoint)
        wait_s = BEGUN_S if examples.WAITING.search(examples.label(endpoint)) else FINISHED_S
        for step in examples.steps(examples.BEFORE, endpoint):
            await node.step(step)
        await self._change_another_guest()
        # test_largest_inputs.py checks which requests succeed.
        with self._counter.counting(), contextlib.suppress(QuireError, NoProgram, WrongBody):
            try:
                await node.call(endpoint, given, examples.ADMINISTRATOR, wait_s)
            except Forbidden:
                await node.call(endpoint, given, examples.ROOT, wait_s)
        if endpoint.method != "GET" or examples.steps(examples.BEFORE, endpoint):
            await node.restore()
        return self._counter.steps
