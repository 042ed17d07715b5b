# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 1 for age identities, whose recipients take the place of certificates."""

from __future__ import annotations

from collections.abc import Iterator

from simulation import age_format, pki
from simulation.checks.transition import Transition, require


def check_recipients_are_archived(step: Transition) -> Iterator[str]:
    """Require that a run reveals only the recipients of identities that have a record."""
    if step.is_mistyped:
        return
    for recipient in age_format.list_recipients(step.outcome.output):
        key = step.ledger.keys[pki.compute_key_id(recipient)]
        require(step.after.vault.is_archived(key.key_id), "1: recipient first", f"{key.name} is not archived")
        yield "1: an identity is archived before its recipient is shown"


def check_every_identity_is_archived(step: Transition) -> Iterator[str]:
    """Require that success covers the identities after the first, except predecessors that a warning names."""
    if not step.is_success_of("provision", "archive"):
        return
    for host in step.list_hosts():
        item = host.list_present_items().get("sops")
        if item is None or step.is_skipped(item):
            continue
        for copy in step.after.copies:
            if copy.path.startswith(f"{item['key']}#") and f"{copy.path}: this old key" not in step.outcome.screen:
                can_open = step.after.vault.can_open(copy.key.key_id, step.world.office.list_current())
                require(can_open or copy.key.is_loss_accepted, "1: false success", f"{copy.path} is not recoverable")
                yield "1: every identity of a file is recoverable"
