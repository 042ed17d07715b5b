# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the expiry times that a vault server reports for objects and AppRole secret IDs."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from .....module_utils._base import messages
from .....module_utils._base.errors import VaultError
from .....module_utils._base.formats import times
from .....module_utils._base.messages import Message
from .....module_utils._base.remedies import Remedy


def has_passed(deletion_time: object) -> bool:
    """Return whether the time at which a vault server deletes a stored value is set and has passed.

    Until then the value is readable.
    """
    return bool(deletion_time) and _parse_timestamp(deletion_time) <= datetime.now(UTC)


def report_expiring_secret_id(secret_id_info: Mapping[str, Any], approle: str) -> None:
    """Warn if less than a quarter of an AppRole secret ID's lifetime is left.

    Args:
        secret_id_info: The server's look-up result for the secret ID; empty if the look-up is not permitted.
        approle: The path of the AppRole, such as ``auth/approle/role/NAME``.
    """
    ttl_seconds = secret_id_info.get("secret_id_ttl")
    expiration_time = secret_id_info.get("expiration_time")
    if not ttl_seconds or not expiration_time:
        return

    expiry = _parse_timestamp(expiration_time)
    remaining = expiry - datetime.now(UTC)
    if remaining > timedelta(seconds=ttl_seconds / 4):
        return

    cause = f"vault.secret_id: it expires at {times.format_time(expiry)}"
    remedy = f"Ask an administrator of the vault server for a new one: bao write -f -wrap-ttl=1h {approle}/secret-id"
    messages.report(Message("secret-id-expires", cause, Remedy(remedy)))


def _parse_timestamp(timestamp: object) -> datetime:
    """Parse a timestamp of the vault server, which reports some in its local time zone."""
    parsed = times.parse_rfc_3339(timestamp)
    if parsed is None:
        raise VaultError(f"the vault server reports the invalid time {str(timestamp)[:50]!r}; check vault.url")
    return parsed
