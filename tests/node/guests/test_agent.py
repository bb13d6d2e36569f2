"""What is said to a running guest, and in which words it is refused: programs wait on some and give up on others."""

from __future__ import annotations

import pytest

from cluster.errors import InvalidInput, TaskFailed, Unavailable
from tests.node.guests.office import Office


@pytest.fixture
async def listening(office: Office) -> Office:
    await office.files.change(100, lambda config: config.main.update(agent="enabled=1"), "root@pam")
    return office


async def test_a_running_guest_tells_its_addresses(listening: Office) -> None:
    await listening.files.change(
        100, lambda config: config.main.update(net0="virtio=BC:24:11:00:00:01,bridge=vmbr0"), "root@pam"
    )
    listening.power.start(100, "root@pam")
    assert await listening.tasks.outcome() == "OK"
    cards = {each["hardware-address"]: each for each in await listening.agent.ask(100, "network-get-interfaces")}
    assert cards["BC:24:11:00:00:01"]["ip-addresses"][0]["ip-address-type"] == "ipv4"


async def test_a_guest_that_cannot_answer_is_refused_in_the_words_programs_look_for(listening: Office) -> None:
    with pytest.raises(TaskFailed, match="^VM 100 is not running$"):
        await listening.agent.ask(100, "ping")
    with pytest.raises(InvalidInput):
        await listening.agent.ask(100, "exec")
    await listening.files.change(100, lambda config: config.main.pop("agent"), "root@pam")
    with pytest.raises(TaskFailed, match="^No QEMU guest agent configured$"):
        await listening.agent.ask(100, "ping")


async def test_keys_are_pressed_and_nothing_else_is_typed_into_the_monitor(office: Office) -> None:
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    await office.agent.press(100, "ctrl-alt-delete")
    assert office.hypervisor.told(100) == [("human-monitor-command", {"command-line": "sendkey ctrl-alt-delete"})]
    with pytest.raises(InvalidInput):
        await office.agent.press(100, "ret\nquit")


async def test_a_shutdown_fails_only_if_the_agent_refuses_it(listening: Office, monkeypatch) -> None:
    errors = [
        Unavailable("QEMU guest agent is not running"),
        TaskFailed("guest agent command timed out: Guest agent disappeared while executing command"),
        TaskFailed("internal error: unable to execute QEMU agent command 'guest-shutdown': Command has been disabled"),
    ]

    async def respond(guest_id, command, *_):
        if command == "guest-shutdown":
            raise errors.pop(0)

    monkeypatch.setattr(listening.hypervisor, "ask_agent", respond)
    await listening.agent.shut_down(100)
    await listening.agent.shut_down(100)
    with pytest.raises(TaskFailed, match="disabled"):
        await listening.agent.shut_down(100)
