"""A cluster with a QDevice host."""

import re
import signal
from pathlib import Path

from demo.visitor import Visit, eventually
from lab import processes
from lab.hosts import Lab

ROOT = Path(__file__).resolve().parents[2]
LINE = re.compile(r"^quire-witness:\S+$", re.MULTILINE)
AGENT_ENDS_S = 30.0


class Site:
    def __init__(self, visit: Visit) -> None:
        self.visit, self.lab = visit, Lab.at(str(visit.state / "lab"))
        self.alpha, self.beta, self.gamma = (visit[name] for name in ("alpha", "beta", "gamma"))
        self.agents = 0
        self._agent = 0  # its pid

    def line(self) -> str:
        """Start the program on the witness's host → the line it prints."""
        self.agents += 1
        log = self.visit.state / f"agent-{self.agents}.log"
        words = [str(ROOT / "script/witness"), "--address", self.lab.address("delta")]
        self._agent = self.lab.spawn("delta", words, str(log))
        return str(eventually("the witness prints its line", lambda: LINE.search(log.read_text()), 60)[0])

    def end_agent(self) -> None:
        """It waits for a cluster for an hour, and holds its port: the next one could not begin."""
        if self._agent and "witness" in processes.command(self._agent):
            processes.send(self._agent, signal.SIGTERM)
            assert not processes.wait_gone([self._agent], AGENT_ENDS_S), "the program on the witness goes on"

    def said(self) -> str:
        return (self.visit.state / f"agent-{self.agents}.log").read_text()

    def end_qnetd(self) -> None:
        for pid, command in self.lab.processes("delta").items():
            if command.split()[:1] == ["corosync-qnetd"]:
                processes.send(pid, 9)
