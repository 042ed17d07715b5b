# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect PEM private keys in text. The BEGIN line alone does not count, because error messages quote it."""

from __future__ import annotations

import re

_CONTENT = re.compile(r"PRIVATE KEY-----[\s\\rn]*[A-Za-z0-9+/]{8}")


def holds_private_key(text: str) -> bool:
    """Return whether the text contains a PEM private key, even if its line breaks are escaped."""
    return _CONTENT.search(text) is not None
