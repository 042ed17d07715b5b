# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The form in which the names and addresses of key owners are compared."""

from __future__ import annotations

import unicodedata


def normalize(owner: str) -> str:
    """Return a name or address in the form in which it is compared, so that no spelling is overlooked."""
    return unicodedata.normalize("NFC", owner).strip().lower()
