# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An officer who records a changed recovery group as soon as a run needs it, for tests of other subjects."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator, Sequence
from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership import allowed_groups
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import group_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.predicted import PredictedVault


@contextlib.contextmanager
def record_when_needed(check_mode: bool) -> Iterator[None]:
    """Write the note of the playbook ``agents`` for an unrecorded group, without its letters. Declines still count."""
    find_refusal = allowed_groups.find_refusal

    def record_and_ask(
        vault: Vault,
        groups: Sequence[RecoveryGroup],
        current: Collection[group_notes.Membership],
        inventory: Sequence[str],
    ) -> Message | None:
        refusal = find_refusal(vault, groups, current, inventory)
        if refusal is None or refusal.id != "unrecorded-group":
            return refusal
        if check_mode:
            vault = PredictedVault.of(vault)
        notes = group_notes.read(vault, [group.name for group in groups])
        for group in map(allowed_groups.identify, groups):
            if group.name not in notes or notes[group.name].group != group:
                group_notes.add(vault, group_notes.GroupNote(group))
        return find_refusal(vault, groups, current, inventory)

    with mock.patch.object(allowed_groups, "find_refusal", record_and_ask):
        yield
