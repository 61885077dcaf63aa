#!/usr/bin/python3 -P
"""Starts patroni or patronictl, adapted to the versions of etcd that enforce roles.

Debian's Patroni 4.0.7 is older than these, and cannot use them while etcd has users.
"""

import runpy
import sys
from pathlib import Path
from typing import Any

from patroni.dcs import etcd3
from patroni.version import __version__

parse_old_error = etcd3._raise_for_data


def list_members(client: etcd3.Etcd3Client, base_uri: str, **options: Any) -> list[str]:
    """Patroni would ask for the members before it has logged in. Its configuration lists them all."""
    client._ensure_version_prefix(base_uri, **options)
    return client._get_machines_cache_from_config()


def parse_error(data: Any, status: int | None = None) -> Exception:
    """etcd 3.6 has different names for an error's fields, so Patroni would miss an expired login."""
    if isinstance(data, dict):
        error = data.get("error", data)
        if isinstance(error, dict) and {"code", "message"} <= error.keys():
            data = {"code": error["code"], "error": error["message"]}
    return parse_old_error(data, status)


if __version__.startswith("4.0."):
    etcd3._raise_for_data = parse_error
    etcd3.Etcd3Client._get_members = list_members
    # Renewing a lease needs a login too.
    etcd3.Etcd3Client.lease_keepalive = etcd3._handle_auth_errors(etcd3.Etcd3Client.lease_keepalive)

if __name__ == "__main__":
    runpy.run_path(f"/usr/bin/{Path(sys.argv[0]).name}", run_name="__main__")
