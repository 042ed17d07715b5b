# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store a journal of the mounts of the PKI engines that runs have used. Its entries are unverified claims."""

from __future__ import annotations

from collections.abc import Iterable

from .....module_utils._base.formats import paths, times
from ...vault import journal
from ...vault.contract import Vault

_JOURNAL = "engines"


def read(vault: Vault) -> list[str]:
    """Return the recorded mounts, without validating them."""
    return list(journal.read(vault, paths.observed_ca, [_JOURNAL])[_JOURNAL].entries)


def add(vault: Vault, mounts: Iterable[str]) -> None:
    """Record those of the mounts that are new."""
    entries = {mount: {"added": times.format_time(times.now())} for mount in mounts}
    journal.update(vault, paths.observed_ca, _JOURNAL, lambda table: {**entries, **table.entries})
