# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the archived keys whose records have been deleted. The reports would otherwise not list these keys at all."""

from __future__ import annotations

from collections.abc import Iterator, Set

from ....module_utils._base.formats import paths
from ..._custody.recoverability.survey import Survey
from ..._state.vault.contract import Vault
from . import finding_kinds
from .fleet_facts import Finding


def find(vault: Vault, survey: Survey, logged_ids: Set[str]) -> Iterator[Finding]:
    """Compare the records with the keys that the log names, which were read before the survey, and the sealed keys.

    A sealed key does not name its key, and each killed run can leave one without a record. So the sealed keys count
    only if the vault has lost all its records together with their events.
    """
    for key_id in sorted(logged_ids - survey.keys.keys()):
        detail = "the event log shows that this key was archived, but the vault has no record of it"
        yield Finding(finding_kinds.RECORD_MISSING, location=paths.record(key_id, 1), key_id=key_id, detail=detail)

    if not survey.keys and not logged_ids and vault.list(paths.SEALED_KEYS, limit=1):
        detail = "the vault has sealed keys, but not one record"
        yield Finding(finding_kinds.RECORD_MISSING, location=paths.RECORDS, detail=detail)
