# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about variables, and about the machines that a run uses."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "invalid-acceptance",
        Kind.PROBLEM,
        "An entry of `keyops_audit_accepted` is invalid, or the list comes from a host's facts",
        "Correct the list in the inventory. Until then, it accepts nothing",
        is_acceptable=False,
    ),
)
