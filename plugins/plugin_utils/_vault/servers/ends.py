# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""When a vault server lets something end: an object, a secret ID."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta, timezone
from typing import Any


def is_past(deletion_time: object) -> bool:
    """Whether a version is deleted by now; one with a time in the future can be read until then."""
    return bool(deletion_time) and _write_utc(deletion_time) <= datetime.now(timezone.utc)


def list_remarks(secret_id_info: Mapping[str, Any], approle: str) -> list[str]:
    """What to tell the holder of a secret ID: something when less than a quarter of its time is left.

    Args:
        life: what the server says of it; empty where it may not be asked.
        approle: its path, such as ``auth/approle/role/NAME``.
    """
    ttl_seconds = secret_id_info.get("secret_id_ttl")
    expiration_time = secret_id_info.get("expiration_time")
    if not ttl_seconds or not expiration_time:
        return []

    remaining = _write_utc(expiration_time) - datetime.now(timezone.utc)
    if remaining > timedelta(seconds=ttl_seconds / 4):
        return []

    return [
        f"vault.secret_id: it expires at {str(expiration_time)[:19]}Z. "
        "Ask an administrator of the vault server for a new one: "
        f"bao write -f -wrap-ttl=1h {approle}/secret-id"
    ]


def _write_utc(timestamp: object) -> datetime:
    """A time as the server writes it, to the second."""
    return datetime.strptime(str(timestamp)[:19], "%Y-%m-%dT%H:%M:%S").replace(tzinfo=timezone.utc)
