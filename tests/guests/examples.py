"""Example keys, domains and nodes."""

from pathlib import Path
from xml.etree import ElementTree as ET

from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from cluster.guests.config import parse
from cluster.guests.cpu import MODELS
from cluster.guests.domain import domain_xml
from cluster.guests.machine import Node, describe
from cluster.guests.migration import Host, Space
from cluster.guests.processors import read_processor
from cluster.guests.source import Source


def public_key(private) -> str:
    return private.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


KEY = f"{public_key(ed25519.Ed25519PrivateKey.from_private_bytes(bytes(32)))} alice@example.org"
NODE = Node(lambda volume: Source(f"/images/{volume}", "qcow2" if volume.endswith("qcow2") else "raw"))
SOCKETS = Path("/run/quire/100")


def domain(text: str, kvm: bool = True) -> ET.Element:
    node = Node(NODE.source_of, has_kvm=kvm)
    return ET.fromstring(domain_xml(describe(parse(text.encode()), 100, node), SOCKETS))


MIB = 1 << 20
NEW, OLD = (
    read_processor(f"vendor_id\t: Intel\nflags\t\t: {' '.join(MODELS[model]).replace('.', '_')}\n", frozenset(lacked))
    for model, lacked in (("x86-64-v3", ()), ("x86-64-v2", ("Haswell",)))
)
STORAGES = {"local": Space(room=100 * MIB), "nas": Space(shared=True)}
ALPHA = Host("alpha", processor=NEW, memory=900 * MIB, memory_free=800 * MIB, bridges=frozenset(), storages=STORAGES)
