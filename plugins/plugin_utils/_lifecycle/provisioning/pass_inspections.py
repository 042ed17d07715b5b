# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The inspections of one pass. Each call that may change the host also inspects it for the operations that run next."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from ....module_utils._protocol import csr, key_archive, key_certificate, private_key
from ....module_utils._protocol.applied_keys import ItemsByModule
from ....module_utils._protocol.step import AnyStep, Step
from ..operations.batch_connection import BatchConnection
from ..operations.batch_steps import Inspection, StepCall

_GENERATING = (private_key.PROVISION, private_key.CONFIRMED)
#: The first call of a pass has one of these steps, unless it has neither keys to generate nor keys to archive.
_FIRST_STEPS = (*_GENERATING, key_archive.FACTS)


class PassInspections:
    """What the host has last reported for each operation. Other steps than those it follows do not change that."""

    def __init__(
        self,
        connection: BatchConnection,
        items: ItemsByModule,
        facts_request: key_archive.FactsRequest,
        wants_drafts: bool,
    ) -> None:
        """Attach the inspections of these keys.

        Args:
            facts_request: Where the vault expects the host to have keys.
            wants_drafts: Whether the inspection of the CSRs also signs them (csr_drafts.py).
        """
        self._connection = connection
        self._wants_drafts = wants_drafts
        after_changes = (*_GENERATING, key_certificate.WRITE)
        self.facts = self._attach(key_archive.FACTS, facts_request, items["key_archive"], after_changes)

        self.csrs: Inspection[Any, csr.Row]
        if wants_drafts:
            request = csr.DraftRequest(is_sealing=False)
            self.csrs = self._attach(csr.DRAFT, request, items["csr"], _FIRST_STEPS, predicting=True)
        else:
            self.csrs = self._attach(csr.WRITE, None, items["csr"], _FIRST_STEPS, predicting=True)

        after_csrs = (*_FIRST_STEPS, csr.WRITE, csr.WRITE_IF_CONFIRMED)
        self.certificates = self._attach(key_certificate.INSPECT, None, items["key_certificate"], after_csrs)

    def list_calls(self) -> list[StepCall]:
        """Return the calls of the inspections that have keys."""
        return [inspection.call for inspection in (self.facts, self.csrs, self.certificates) if inspection.after]

    def draft_while_sealing(self) -> None:
        """If CSRs are known to be missing, have the call that seals keys return their drafts."""
        prediction = self.csrs.reply
        if not (self._wants_drafts and prediction and prediction.changed):
            return
        self.csrs.call.relay = csr.DraftRequest(is_sealing=True)
        self.csrs.after = [key_archive.SEAL]
        self.certificates.after = [*(self.certificates.after or ()), key_archive.SEAL]

    def detach(self) -> None:
        """End all inspections."""
        self.facts.detach()
        self.csrs.detach()
        self.certificates.detach()

    def _attach[RequestT, ReplyT, RowT](
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        keys: Sequence[object],
        after: Collection[AnyStep],
        predicting: bool = False,
    ) -> Inspection[ReplyT, RowT]:
        """Attach an inspection. Without keys, it never runs."""
        return self._connection.attach(step, relay, keys, after if keys else (), is_stable=True, predicting=predicting)
