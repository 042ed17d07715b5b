# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the items of ``keyops_exports``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any


def exported_keys(exports: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return each distinct key in ``exports`` with all its export destinations, for the module key_export_info."""
    destinations: dict[str, list[str]] = {}
    for export in exports:
        for item in export["keys"]:
            destinations.setdefault(item["key"], []).append(export["dest"])
    return [{"key": key, "exported_to": targets} for key, targets in destinations.items()]
