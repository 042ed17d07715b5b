# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the events with which an operator has accepted that a vault lacks events that hosts or controllers saw."""

from __future__ import annotations

from collections.abc import Collection

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

ROLLBACK = "accept_rollback"
NEW_VAULT = "accept_new_vault"
#: JSON members are sorted, so an unsigned event begins with its action. A signed event must be parsed.
_CANDIDATE_PREFIXES = (b'{"action":"accept_', b'{"payload":')
_PAGE_SIZE = 200


def is_recorded(vault: Vault, actions: Collection[str] = (ROLLBACK, NEW_VAULT)) -> bool:
    """Return whether the event log shows that an operator has accepted a rollback or a replacement of the vault.

    ``actions`` selects which of these two kinds of event count. This may read the whole log.
    """
    objects = paging.walk_objects(vault, paths.EVENTS, _PAGE_SIZE)
    candidates = (content for _path, content in objects if content.startswith(_CANDIDATE_PREFIXES))
    return any(event.action in actions for event in event_statement.parse_all(candidates))
