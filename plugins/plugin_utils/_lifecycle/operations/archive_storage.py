# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store new archives, and new revisions of existing ones. The numbers are the steps of archiving.py.

A key without a record is not archived, and the host gets its receipt last. So a killed run leaves only unreferenced
objects, or an archive for which the next run finds no receipt.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.record import Record
from ....module_utils._pki.keys import possession
from ....module_utils._pki.statements.codec import Head
from ....module_utils._protocol import key_archive as protocol
from ....module_utils._protocol.challenge import Challenge
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import (
    new_archives,
)
from ..._custody.archive.archive_decisions import (
    ArchiveDecision,
)
from ..._custody.archive.sealer import Sealer
from ..._state.ledger import (
    records,
    signing_conflicts,
    stored_shares,
)
from .archive_job import Agents


@dataclass(frozen=True)
class ArchiveStorage:
    """Stores the archives of one job. Each method returns its new records by key ID.

    Attributes:
        items: The item of each key, at the index of its decision.
        evaluated_files: The digests of the PKCS#12 files whose certificates the host has evaluated, for all keys.
        event_detail: Text for the event log.
        generated_ids: The IDs of the keys that this run has generated.
    """

    host: ManagedHost
    sealer: Sealer
    agents: Agents
    items: Sequence[protocol.KeyItem] = field(repr=False)
    evaluated_files: list[str]
    event_detail: str
    generated_ids: Collection[str] = ()

    def seal(self, batch: list[ArchiveDecision]) -> dict[str, Record]:
        """Have the host encrypt a batch of private keys, store them in the vault, and confirm that to the host."""
        host = self.host
        items = self._list_items(batch)
        challenges, expected_answers = _generate_challenges(batch)
        owners = {decision.key_id: decision.key_owner for decision in batch}
        with host.log.refusals_recorded("archive", [decision.key_id for decision in batch]):
            request = protocol.SealRequest(challenges=challenges, opened=self.evaluated_files)
            if generated := [key_id for key_id in challenges if key_id in self.generated_ids]:
                request["generated"] = generated
            reply = self.sealer.seal(request, items)  # 5
            sealed = new_archives.read_sealed_keys(reply["sealed"], expected_answers, owners, self.agents.groups)

        objects = {}
        for sealed_key in sealed.values():
            objects.update(new_archives.build_vault_objects(sealed_key))
        host.required_vault.create(stored_shares.add_layers(objects, self.agents.recipients))  # 6
        written, head = self._add_records(new_archives.build_records(host.name, items, batch, sealed))
        self._store_receipts(batch, written, head)
        return written

    def join(self, decisions: list[ArchiveDecision]) -> dict[str, Record]:
        """Give a host that proves possession its own revisions and receipts of existing archives."""
        if not decisions:
            return {}
        items = self._list_items(decisions)
        challenges, expected_answers = _generate_challenges(decisions)
        with self.host.log.refusals_recorded("archive", list(challenges)):
            request = protocol.SealRequest(challenges=challenges, opened=self.evaluated_files, answers_only=True)
            answers = self.sealer.seal(request, items).get("answers", {})
            for key_id, expected in expected_answers.items():
                possession.check_answer(expected, answers.get(key_id, ""))

        revisions = map(new_archives.build_revision_with_certificates, items, decisions)
        written, head = self._add_records([replace(revision, host=self.host.name) for revision in revisions])
        self._store_receipts(decisions, written, head)
        return written

    def add_certificates(self, decisions: list[ArchiveDecision]) -> dict[str, Record]:
        """Add revisions with the keys' new certificates.

        The sealed keys and shares do not change, so the host's receipts stay valid.
        """
        if not decisions:
            return {}
        revisions = map(new_archives.build_revision_with_certificates, self._list_items(decisions), decisions)
        written, _head = self._add_records(list(revisions))
        return written

    def _list_items(self, decisions: Iterable[ArchiveDecision]) -> list[protocol.KeyItem]:
        return [self.items[decision.index] for decision in decisions]

    def _add_records(self, new_records: list[Record]) -> tuple[dict[str, Record], Head]:
        """Store records and log one event; return them with their revision numbers, and the head of the log.

        Signing keys must not be archived, so an alarm is stored for any key that was meanwhile registered as one.
        """
        host = self.host
        written = records.add_many(host.required_vault, new_records)
        signing_conflicts.require_not_registered(host.required_vault, host.log, written)  # 7

        archived = [(key_id, f"record {revision.number}") for key_id, revision in written.items()]
        head = host.log.write("archive", "success", archived, self.event_detail, new_keys=True)  # 8
        return written, head

    def _store_receipts(self, decisions: Iterable[ArchiveDecision], written: Mapping[str, Record], head: Head) -> None:
        receipts = [new_archives.build_receipt(written[decision.key_id], head, decision.row) for decision in decisions]
        self.sealer.store_receipts(receipts)


def _generate_challenges(decisions: Iterable[ArchiveDecision]) -> tuple[dict[str, Challenge], dict[str, str]]:
    """Return a possession challenge for each key, and the correct answers, both by key ID."""
    challenges = {}
    answers = {}
    for decision in decisions:
        public_key = canonical.decode_base64(decision.facts["public_key"])
        challenges[decision.key_id], answers[decision.key_id] = possession.generate_challenge(
            public_key, decision.key_id
        )
    return challenges, answers
