"""The window of another node's task, which polls that node."""

from __future__ import annotations

from django.template.loader import render_to_string

from datacenter.tasks.listing import task_of

ROW = {"upid": "UPID:beta:", "node": "beta", "starttime": 1, "type": "qmstart", "id": "100", "user": "root@pam"}


def test_the_last_poll_removes_the_stop_button() -> None:
    task = task_of({**ROW, "endtime": 2, "status": "OK"})
    html = render_to_string("tasks/_follow.html", {"task": task, "lines": [], "elsewhere": True, "is_poll": True})
    assert html.partition('class="task-stop"')[2].strip().endswith("hx-swap-oob=true></span>")
