# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note in the vault that a CA has started its lost records anew, for the later runs in the same checkout.

A note counts for one day: records that last longer are not discarded after each job.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import journal
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_JOURNAL = canonical.hash_bytes(b"restarts")
_LIFETIME = datetime.timedelta(days=1)


def read(vault: Vault) -> set[str]:
    """Return the paths of the records that were started anew."""
    return set(_select_recent(journal.read(vault, paths.observed_ca, [_JOURNAL])[_JOURNAL]))


def add(vault: Vault, path: str) -> None:
    """Note that the records at this path were started anew."""
    entry = {"added": times.format_time(times.now())}
    journal.update(vault, paths.observed_ca, _JOURNAL, lambda table: {**_select_recent(table), path: entry})


def withdraw(vault: Vault, reported: Collection[str]) -> None:
    """Withdraw the notes of these paths."""

    def revise(table: journal.Table) -> journal.Entries:
        return {path: entry for path, entry in table.entries.items() if path not in reported}

    journal.update(vault, paths.observed_ca, _JOURNAL, revise)


def _select_recent(table: journal.Table) -> journal.Entries:
    start = times.format_time(times.now() - _LIFETIME)
    return {path: entry for path, entry in table.entries.items() if str(entry.get("added", "")) > start}
