"""Lowers the scrypt cost of a restic key, which restic has no option for. Every command pays it: half a second.

The format is described in restic's manual, under "Keys, Encryption and MAC".
"""

import hashlib
import json
from base64 import b64decode, b64encode

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305


def derive(key_file, password):
    salt, cost = b64decode(key_file["salt"]), {name.lower(): key_file[name] for name in "Nrp"}
    return hashlib.scrypt(password.encode(), salt=salt, **cost, maxmem=1 << 30)


def aes(key, mode, data):
    return Cipher(algorithms.AES(key), mode).encryptor().update(data)


def make_key_cheap(repository, password):
    (path,) = (repository / "keys").iterdir()
    key_file = json.loads(path.read_bytes())
    sealed = b64decode(key_file["data"])
    nonce = sealed[:16]
    master_key = aes(derive(key_file, password)[:32], modes.CTR(nonce), sealed[16:-16])

    key_file |= {"N": 2, "r": 1, "p": 1}
    key = derive(key_file, password)
    encrypted = aes(key[:32], modes.CTR(nonce), master_key)
    tag = Poly1305.generate_tag(key[48:] + aes(key[32:48], modes.ECB(), nonce), encrypted)
    content = json.dumps(key_file | {"data": b64encode(nonce + encrypted + tag).decode()}).encode()
    path.with_name(hashlib.sha256(content).hexdigest()).write_bytes(content)
    path.unlink()
