# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the archives of the keys that a retirement can ask about, and no others.

Invariant: the survey has every archived key that the retirement looks up in it. A key that it lacks would count as
not archived. These are the keys:

1. Those whose possession a retiring host has proven.
2. Those that it has or had on a shared HSM.
3. Those for which it has ever had a certificate.
4. Those that its search has found.
5. Without recovery groups, a few whose records name all agents.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any

from ..._ansible.hsm_keys import ReadSharedKeys, SharedKey
from ..._custody.recoverability.survey import Survey, read_partial_survey
from ..._oversight.host_survey.survey import HostSurvey
from ..._state.ledger import holdings
from ..._state.ledger.history_index import HistoryIndex
from ..._state.vault.contract import Vault
from . import shared_hsm_keys


@dataclass(frozen=True)
class RetiringSurvey:
    """What the vault knows about the keys of some retiring hosts.

    Attributes:
        proven: By host, the IDs of the keys whose possession it has proven.
        on_shared_hsms: By host and key ID, the declaration under which it has or had each key on a shared HSM.
        history: Answers the questions about other hosts' keys and about the log.
    """

    survey: Survey
    proven: Mapping[str, frozenset[str]]
    on_shared_hsms: Mapping[str, Mapping[str, SharedKey]]
    history: HistoryIndex


def read(
    vault: Vault,
    history: HistoryIndex,
    recovery_groups: Sequence[Mapping[str, Any]],
    hosts: Sequence[str],
    search: HostSurvey,
    inventory_hosts: Collection[str],
    read_shared_keys: ReadSharedKeys,
) -> RetiringSurvey:
    """Assess the archived keys that concern ``hosts``."""
    proven = {host: frozenset(history.list_proven(host)) for host in hosts}
    on_hsms = {host: shared_hsm_keys.find(vault, history, host, inventory_hosts, read_shared_keys) for host in hosts}
    certificates = chain.from_iterable(holdings.find_certificates(vault, hosts).values())

    key_ids = set(chain.from_iterable(proven.values()))  # 1
    key_ids.update(chain.from_iterable(on_hsms.values()))  # 2
    key_ids.update(certificate.key_id for certificate in certificates)  # 3
    key_ids.update(key.key_id for key in search.keys if key.key_id)  # 4
    if not recovery_groups:
        key_ids.update(history.list_agent_samples())  # 5
    return RetiringSurvey(read_partial_survey(vault, recovery_groups, key_ids), proven, on_hsms, history)
