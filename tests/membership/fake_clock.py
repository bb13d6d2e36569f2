"""A clock for workflow tests."""

import asyncio


class JumpingClock:
    """Time passes only by sleeping, at once."""

    def __init__(self, now_s: float = 1_000_000.0) -> None:
        self.now_s = now_s

    def unix_s(self) -> float:
        return self.now_s

    def monotonic_s(self) -> float:
        return self.now_s

    async def sleep(self, seconds: float) -> None:
        self.now_s += seconds
        await asyncio.sleep(0)
