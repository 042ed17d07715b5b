# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""All entries of the catalogue. tests/unit/test_catalogue.py compares them with the messages in the code."""

from __future__ import annotations

from . import agents, certificates, inventory, keys, people, vault

ENTRIES = (*inventory.ENTRIES, *vault.ENTRIES, *agents.ENTRIES, *keys.ENTRIES, *certificates.ENTRIES, *people.ENTRIES)
BY_ID = {entry.id: entry for entry in ENTRIES}
