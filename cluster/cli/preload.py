"""Makes the daemon import all its subsystems. The package runs this before an upgrade replaces their files."""

from __future__ import annotations

import sys

from cluster.cli.service_client import service_client
from cluster.errors import QuireError

TIMEOUT_S = 60.0


def main() -> int:
    try:
        service_client().call({"method": "api.call", "endpoint": "GET /version", "body": "{}"}, TIMEOUT_S)
    except QuireError as error:
        print(f"Cannot preload the daemon's code: {error.message}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
