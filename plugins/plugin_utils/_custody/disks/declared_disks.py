# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the option ``disks``, and remove the credentials from its items for an inspection."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.masking import quote_value
from ....module_utils._base.remedies import offer
from ....module_utils._pki.disks import cryptsetup, headers
from ....module_utils._protocol.disk_keys import DiskItem

_MAX_DISKS = 256
_MAX_PATH_LENGTH = 1000


def validate(items: Sequence[DiskItem]) -> None:
    """Raise OptionError for the first mistake in a list of disks."""
    if len(items) > _MAX_DISKS:
        raise OptionError(f"keyops_disks: it has {len(items)} items, and the limit for one host is {_MAX_DISKS}")
    paths = set()
    for item in items:
        path = headers.resolve(item["device"])
        mistake = ("it is listed twice", "remove one item") if path in paths else _find_mistake(item)
        if mistake:
            cause, remedy = mistake
            raise OptionError(f"keyops_disks: {quote_value(item['device'])}: {cause}", offer(remedy, "correct"))
        paths.add(path)


def _find_mistake(item: DiskItem) -> tuple[str, str] | None:
    """Return the cause and the remedy of an item's first mistake."""
    if not _is_path(headers.resolve(item["device"])):
        return "device must be an absolute path, or UUID=<uuid>", "correct it"
    if item["passphrase"] and item["key_file"]:
        return "it has two credentials", "set either passphrase or key_file"
    if item["key_file"] and not _is_path(item["key_file"]):
        return "key_file must be an absolute path on the host", "correct it"
    if len((item["passphrase"] or "").encode(errors="replace")) > cryptsetup.MAX_SECRET_SIZE:
        return f"passphrase is longer than {cryptsetup.MAX_SECRET_SIZE} bytes", "use key_file"
    return None


def _is_path(text: str) -> bool:
    return text.startswith("/") and len(text) <= _MAX_PATH_LENGTH and escape_controls(text) == text


def list_to_inspect(items: Sequence[DiskItem]) -> list[DiskItem]:
    """Return the items without their credentials."""
    return [{**item, "passphrase": None, "key_file": None} for item in items]
