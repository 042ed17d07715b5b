# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the hosts' notes of their orders complete (order_terms.py), and excuse an order that only an edit has caused."""

from __future__ import annotations

from ....module_utils._base import messages, remedies
from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._lifecycle.certification import order_notes
from ....module_utils._protocol.applied_keys import NOTE_ORDERS
from ....module_utils._protocol.key_rotation import OrderNote
from ..._certificates import order_terms
from .rotation_state import RotationState


def update(state: RotationState) -> None:
    """Fill in the missing notes. Turn the failure of each optional order into advice, and note it for the back-off."""
    notes = {}
    for key, row in state.inspections.rows.items():
        note = _excuse_failure(state, key) or _fill_missing(state, key)
        if note and row["leaf"]:
            notes[canonical.hash_bytes(bytes.fromhex(row["leaf"]))] = note
    if notes and not state.host.check_mode:
        state.connection.watch([])
        state.connection.call(NOTE_ORDERS, notes, keys=[])


def _fill_missing(state: RotationState, key: str) -> OrderNote | None:
    """Return the present terms as the note of a certificate that the item's issuer has issued, and that has none."""
    inspected = state.planned[key].inspected if key in state.planned else None
    if inspected and inspected.terms and inspected.is_from_issuer and state.inspections.rows[key]["order"] is None:
        return order_notes.start(inspected.terms)
    return None


def _excuse_failure(state: RotationState, key: str) -> OrderNote | None:
    """Report a failed optional order as advice instead, and return the note that delays the next one."""
    progress = state.progress.of(key)
    note = state.inspections.rows[key]["order"]
    if not (progress.is_optional and progress.error and note) or progress.is_replaced:
        return None
    cause = f"{key} keeps its valid certificate, because an order after an edit of its issuer has failed"
    remedy = Remedy("Correct the issuer, or wait for the next order", remedies.read(progress.error).steps)
    messages.report(Message("renewal-is-due", escape_controls(f"{cause}: {progress.error['message']}"), remedy, key))
    progress.error = None
    return order_terms.add_failure(note, state.items.list_terms(key), state.criteria.now)
