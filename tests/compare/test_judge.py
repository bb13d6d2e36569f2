"""The comparison reports what a client would notice, and nothing that varies between two runs."""

import random
import re

import pytest

from tests.compare import judge, report, state
from tests.compare.archive import Archive
from tests.compare.areas import Area
from tests.compare.nodes import Broken, Result, Shell
from tests.compare.run import Outcome, Recorded
from tests.compare.steps import Generator, Step

CONFIG = "nodes/alpha/qemu-server/100.conf"


def found(theirs, ours, **step):
    return [text for text, _ in judge.in_results(theirs, ours, Step("GET /x", {}, **step))]


@pytest.mark.parametrize(
    ("theirs", "ours", "expected"),
    [
        (Result(200, {"a": 1}), Result(200, {"a": 1, "b": 2}), []),
        (Result(200, {"a": 1, "b": 2}), Result(200, {"a": 1}), ["response.b is missing"]),
        (Result(200, {"a": 1}), Result(200, {"a": "1"}), ["response.a is a string, not a number"]),
        (Result(200, [{"id": "a", "x": 1}, {"id": "b"}]), Result(200, [{"id": "b"}, {"id": "a", "x": 1}]), []),
        (Result(200, {"digest": "a" * 40, "uptime": 1}), Result(200, {"digest": "b" * 40, "uptime": 2}), []),
        (Result(200, task="OK"), Result(200, task="WARNINGS: 1"), []),
        (Result(200, task="OK"), Result(500, error="VM 100 not running"), ["only Quire fails: VM N not running"]),
        (Result(200, task="job errors"), Result(200, task="OK"), ["only Proxmox VE fails: job errors"]),
        (Result(500, error="x failed: role 'a' does not exist"), Result(500, error="role 'a' does not exist."), []),
        (
            Result(500, error="role 'a' does not exist\n"),
            Result(500, error="role 'a' does not exist."),
            ["error lacks role 'a' does not exist; it is 500: role 'a' does not exist."],
        ),
        (
            Result(500, error="No such job"),
            Result(400, error="No such job"),
            ["fails with 400, not 500, for No such job"],
        ),
    ],
)
def test_results(theirs, ours, expected):
    assert found(theirs, ours) == expected


def invalid(**fields):
    return Result(400, error="Parameter verification failed.", fields=fields)


def failed(error, status=500):
    return Result(status, error=error)


NO_GUEST, NO_DISK = failed(f"Configuration file '{CONFIG}' does not exist"), failed("disk 'scsi0' does not exist")
DENIED = failed("Permission check failed (/vms/100, VM.Audit)", 403)


@pytest.mark.parametrize(
    ("theirs", "ours", "is_another"),
    [
        (NO_GUEST, invalid(size="must be a size"), True),
        (NO_GUEST, DENIED, True),
        (DENIED, invalid(size="must be a size"), True),
        (failed("VM is locked (backup)"), NO_DISK, True),
        (failed("pool 'blue' does not exist"), failed("snapshot 'blue' does not exist"), True),
        (failed("pool 'blue' does not exist"), failed("VM 100 already exists"), True),
        (invalid(skiplock="Only root may use this option."), Result(200, task="job errors"), True),
        (invalid(size="must be a size"), Result(200, task="invalid size"), False),
        (NO_DISK, invalid(disk="is not a disk of this guest"), False),
        (NO_DISK, failed("The disk does not exist."), False),
        (NO_DISK, failed("no such drive 'scsi0'"), False),
        (NO_DISK, failed("The request failed."), False),
        (failed("snapshot 'blue' does not exist"), failed("no such backup 'blue'"), False),
        (failed("VM 100 not running"), NO_GUEST, False),
        (failed("detected modified configuration"), invalid(digest="is out of date"), False),
        (DENIED, NO_GUEST, False),
    ],
)
def test_another_fault_is_told_from_other_words_for_the_same_one(theirs, ours, is_another):
    step = Step(
        "PUT /x", {"node": "alpha", "vmid": 100, "disk": "scsi0", "size": "x", "pool": "blue", "snapname": "blue"}
    )
    ((difference, _),) = judge.in_results(theirs, ours, step)
    assert (difference == "reports another fault") == is_another


def test_only_the_types_of_a_machines_own_values_are_compared():
    def differences(method, ours):
        return [
            text
            for text, _ in judge.in_results(
                Result(200, [{"id": "a", "ip": "192.0.2.1"}]), Result(200, [{"id": "a", "ip": ours}]), Step(method, {})
            )
        ]

    assert differences("GET /cluster/status", "192.0.2.2") == []
    assert differences("GET /cluster/status", 1) == differences("GET /x", "192.0.2.2") == ["response[].ip differs"]


def test_a_command_may_fail_with_any_exit_code_but_must_print_the_same_lines():
    assert found(Result(2), Result(255), form="command") == []
    assert found(Result(0, "a\nb\n"), Result(0, "a\nc\n"), form="command") == ["output lacks: b", "output adds: c"]


def test_files_differ_by_setting_and_not_by_generated_values():
    theirs = "net0: virtio=BC:24:11:AB:CD:EF\nscsi0: one:100/vm-100-disk-0.raw,size=1G\n[blue]\nmemory: 32\n"
    ours = "net0: virtio=BC:24:11:12:34:56\nscsi0: one:100/vm-100-disk-0.raw,size=2G\nmemory: 32\n[blue]\n"
    assert [text for text, _ in judge.in_files({CONFIG: theirs}, {CONFIG: ours})] == [
        "qemu-server/N.conf: memory is added",
        "qemu-server/N.conf: scsiN differs in size",
        "qemu-server/N.conf: memory is missing",
    ]


def test_a_seed_gives_the_same_steps_in_every_form():
    tags = {"type": "string", "format": "pve-tag-list", "optional": 1}
    methods = {"PUT /nodes/{node}/qemu/{vmid}/config": [{"node": {}, "vmid": {"format": "pve-vmid"}, "tags": tags}]}

    def steps(seed):
        generator = Generator(random.Random(seed), Area("/config"), methods, {})
        return [generator.next(state.State({CONFIG: ""}, [], [])) for _ in range(300)]

    assert steps(1) == steps(1) != steps(2)
    assert {step.form for step in steps(1)} == {"form", "json", "command"}
    assert any(re.search(r"qm set 100 --tags \S+ --tags ", str(step)) for step in steps(1))


def test_only_an_unlisted_difference_fails_the_run(capsys):
    def run(difference):
        return [Outcome("a", 1, ["s"], ["m"], [[0, difference, ""]])]

    assert report.show(run("PUT /x: fails with 400, not 500")) == 0
    assert report.show(run("PUT /x: fails with 400, not 500, for does not exist")) == 1
    assert "step 1 of a 1: s" in capsys.readouterr().out


def test_a_new_recording_is_read_back_and_discards_the_last_outcome(tmp_path):
    archive, sequences = Archive(tmp_path), [("a", 1), ("a", 2)]
    recording = [
        Recorded(Step("GET /x", {"tags": ["a", 1]}), Result(200, {"a": "1"}), None),
        Recorded(Step("PUT /x", {}, form="json"), Result(200, task="OK"), state.State({CONFIG: "a: b"}, ["v"], [])),
    ]
    archive.save_outcome(outcome := Outcome("a", 1))
    assert archive.outcomes(sequences) == [outcome]
    archive.save_recording("a", 1, recording)
    assert (archive.recorded(sequences), archive.outcomes(sequences)) == ([("a", 1)], [])
    assert archive.recording("a", 1) == recording


def test_other_volume_names_are_accepted_only_for_a_restore_over_a_guest():
    is_listed, difference = report.listed(), "POST /nodes/{node}/qemu: qemu-server/N.conf: scsiN differs"
    assert is_listed(difference, 'POST /nodes/alpha/qemu {"archive": "newest-qemu", "force": 1}')
    assert not is_listed(difference, 'POST /nodes/alpha/qemu {"scsi0": "one:1"}')


def test_a_node_with_a_guest_is_refused(tmp_path):
    class Node:
        name, shell = "pve", Shell(["env"])

    (guests := tmp_path / "nodes/pve/lxc").mkdir(parents=True)
    state.refuse_guests(Node, tmp_path)
    (guests / "200.conf").touch()
    with pytest.raises(Broken, match=r"has guests \(200.conf\)"):
        state.refuse_guests(Node, tmp_path)
    Node.shell.close()


def test_a_change_that_is_pending_on_one_side_is_one_difference():
    path = "nodes/alpha/lxc/100.conf"
    found = judge.in_files(
        {path: "hostname: b\n"}, {path: "hostname: a\ntty: 1\n[pve:pending]\ndelete: tty\nhostname: b\n"}
    )
    assert [text for text, _ in found] == ["lxc/N.conf: hostname is pending", "lxc/N.conf: tty is pending"]
