"""The steps before and after the restart of the metadata servers, as Ceph's upgrade notes prescribe."""

from __future__ import annotations

from cluster.ceph import file_systems, safety
from cluster.message import Message
from cluster.node.ceph.operations.steps.run import Run


async def reduce(run: Run) -> None:
    async def check() -> None:
        if await _servers(run) not in (None, ["up:active"]):
            safety.refuse(Message("{name} is not yet served by a single metadata server.", name=run.step.target))

    await _apply(run, {key: file_systems.SINGLE_SERVER[key] for key in run.step.settings})
    await run.retry(check)


async def restore(run: Run) -> None:
    servers = (await run.ceph.wait.quorum()).metadata_servers
    if len({each.version for each in servers if each.is_up and each.version}) > 1:
        safety.refuse(
            Message(
                "The metadata servers run different versions. Restart the outdated ones, and retry to restore "
                "{settings} for {name}.",
                settings=safety.names(f"{key}={value}" for key, value in run.step.settings.items()),
                name=run.step.target,
            )
        )
    await _apply(run, dict(reversed(run.step.settings.items())))


async def _apply(run: Run, settings: dict[str, str]) -> None:
    if await _servers(run) is None:
        run.log(f"{run.step.target} no longer exists")
        return
    for key, value in settings.items():
        # Ceph may demand the confirmation while the file system has a health warning.
        await run.ceph.wait.command("fs set", fs_name=run.step.target, var=key, val=value, yes_i_really_mean_it=True)
        run.log(f"{run.step.target}: {key} = {value}")


async def _servers(run: Run) -> list[str] | None:
    return file_systems.servers(await run.ceph.wait.command("fs dump")).get(run.step.target)
