"""What schemathesis holds our answers to beside its own checks: it loads this by SCHEMATHESIS_HOOKS.

A plain refusal is 500 with its sentence, and a body of a kind nobody reads is 506, as clients of Proxmox VE's API
expect. A program that the host lacks is 503. Every other answer of 5xx is a fault.
"""

from __future__ import annotations

from typing import Any

import schemathesis

INSIDE = "internal error"
REFUSALS = {500, 506}


@schemathesis.check
def no_fault(_ctx: Any, response: Any, _case: Any) -> None:
    if response.status_code < 500:
        return
    message = response.json()["message"].strip()
    is_refusal = response.status_code in REFUSALS or (response.status_code == 503 and "is not installed" in message)
    assert is_refusal and message and INSIDE not in message, f"{response.status_code} {message}"


@schemathesis.hook
def before_call(_ctx: Any, _case: Any, kwargs: dict[str, Any]) -> None:
    kwargs["auth"] = with_length


def with_length(request: Any) -> Any:
    """requests sends a form of empty lists as a chunked body, which the server refuses like Proxmox VE's."""
    request.body = request.body or None
    return request
