"""Which ways there are to look at a machine and to type into it: its screen, and its serial ports as text. Pure."""

from __future__ import annotations

from cluster.errors import Conflict, InvalidInput
from cluster.guests.config import Values
from cluster.guests.keys import series_of
from cluster.guests.properties import parse_properties
from cluster.message import Message

SCREEN = "screen"


def screen_of(values: Values) -> str:
    """Raises Conflict when the machine has none."""
    vga = parse_properties(values.get("vga", ""), "type").get("type", "std")
    if vga.startswith("serial"):
        raise Conflict(Message("The VM uses serial port {vga} as its display. Open the serial console.", vga=vga))
    if vga == "none":
        raise Conflict(Message("The VM has no display (vga: none)."))
    return SCREEN


def serial_of(values: Values, wanted: str = "") -> str:
    """The port that is asked for, else the one that is the machine's screen, else the first."""
    ports = [key for key in sorted(values) if (series := series_of(key)) and series[0] == "serial"]
    ports = [key for key in ports if values[key] == "socket"]
    vga = parse_properties(values.get("vga", ""), "type").get("type", "")
    if wanted and wanted not in ports:
        raise InvalidInput(
            Message("The VM has no {device}.", device=wanted), fields={"serial": f"one of {', '.join(ports) or 'none'}"}
        )
    if not ports:
        raise Conflict(Message("The VM has no serial port. Add one under Hardware and restart the VM."))
    return wanted or (vga if vga in ports else ports[0])
