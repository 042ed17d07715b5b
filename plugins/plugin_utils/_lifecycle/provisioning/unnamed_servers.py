# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether nothing would tell a TLS server of a new certificate, so that it may keep serving the old one."""

from __future__ import annotations

from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ..._items.declarations import Declaration

#: What ``adopt`` and ``validate`` state about such an item in advance.
WARNING = (
    "its item names no service, so each renewal will fail the run. Add reload, restart or verify; or verify: false if "
    "no server must load the certificate"
)


def is_unnamed(item: Declaration, has_listeners: bool) -> bool:
    """Return whether this is such a server's item. ``has_listeners`` is true with notify tasks or a handler."""
    return item.is_present and item.is_unverified_server and not (item.has_services or has_listeners)


def explain(key: str, is_stolen: bool = False) -> Message:
    """Return the problem of such an item, once its key or certificate is replaced."""
    former = "have the stolen key in memory" if is_stolen else "serve the old certificate"
    remedy = offer("Name the server in the item's restart or reload, or give the item verify", "correct")
    remedy += ". Only if no server uses the key, set verify: false. Then run this again"
    return Message(
        "service-not-named", f"{key}: its item names no service, so a server may still {former}", remedy, key
    )
