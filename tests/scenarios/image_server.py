"""A local server of container templates, with both kinds of index."""

import contextlib
import hashlib
import json
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

STREAMED, LISTED = "busybox-1-default_amd64.tar.xz", "busybox_1_amd64.tar.xz"


@contextlib.contextmanager
def image_server(folder, template, address, **product):
    """Yields its URL. The checksum of `wrong.tar.xz` does not match. `product` overrides fields."""
    (folder / "streams/v1").mkdir(parents=True)
    (folder / LISTED).write_bytes(template)
    (folder / "wrong.tar.xz").write_bytes(template + b"more")
    item = {"ftype": "root.tar.xz", "path": LISTED, "sha256": hashlib.sha256(template).hexdigest()}
    versions = {"20260102": {"items": {"root": item}}, "20260101": {"items": {"root": item | {"path": "gone"}}}}
    products = {
        arch: {"os": "BusyBox", "release": "1", "arch": arch, "versions": versions, **product}
        for arch in ("amd64", "s390x")
    }
    (folder / "streams/v1/images.json").write_text(json.dumps({"products": products}))
    entries = (
        f"Location: {name}\nsha512sum: {hashlib.sha512(template).hexdigest()}\n" for name in (LISTED, "wrong.tar.xz")
    )
    (folder / "aplinfo.dat").write_text("\n".join([*entries, "Location: unchecked.tar.xz\n"]))
    with ThreadingHTTPServer((address, 0), partial(SimpleHTTPRequestHandler, directory=folder)) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://{address}:{server.server_port}"
        finally:
            server.shutdown()
