# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, archive and certify a host's keys in one pass, for the upkeep, for successors and for people.

1. Generate the missing keys. The same call inspects archives, CSRs and certificates (pass_inspections.py).
2. Archive the nonsigning keys.
3. Write the CSRs. A nonsigning key gets its CSR only after it is archived.
4. Have the certificates issued, validate them, and install them.
5. Add the new certificates to the archive records.

Each step is the operation of a single module, with all its checks. It plans from the latest inspection, and calls the
host only if there is something to apply: a host that has everything is called once, and a new host four times, or three
if step 3 can write its files in the call of step 4 (csr_drafts.py). A key that fails in one step takes no part in the
later ones, and the others continue (isolation.py).

In check mode the host still has the old files, so steps 2 and 4 are told which keys and CSRs would be new.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import FileMissing, KeyopsError, MissingLibrary, OptionError, Refusal
from ....module_utils._base.formats import age_locations
from ....module_utils._base.locations.location import KeyLocation, can_be_shared
from ....module_utils._protocol import csr, key_archive, key_certificate, private_key
from ....module_utils._protocol.applied_keys import ItemsByModule
from ....module_utils._protocol.common import Presealing
from ..._ansible.failures import Failure
from ..._ansible.host_reply import HostReply
from ..._ansible.managed_host import ManagedHost, Placement
from ..._ansible.outcomes import Outcome
from ..._certificates.current_certificates import PredictedKey
from ..._certificates.key_facts import Criteria
from ..._custody.archive import lost_keys, vault_guard
from ..._custody.archive.archive_results import Archived
from ..._custody.archive.sealer import Sealer
from ..._custody.owners import former_owners
from ..._custody.owners.declared_owners import OwnedItem
from ..._state.ledger import destroyed_archives, location_notes
from ..declaration.module_items import PASS_MODULES
from ..operations import archiving, certification, generation, isolation, requesting
from ..operations.batch_connection import BatchConnection, QueuedWriteFailed, WriteAbandoned
from ..operations.certification import Certified
from ..operations.isolation import HOST_WIDE, Isolated
from ..operations.undeclared_roots import DeclaredRoots, MayDeclare
from . import cloned_keys, csr_drafts, pass_results
from .pass_inspections import PassInspections
from .pass_results import PassOutcome

#: The values of ``action`` with which private_key reports a new key.
NEW_KEY_ACTIONS = ("created", "replaced")

_Requested = Outcome[csr.Row]


class _ReceiptsNotWritten(Exception):
    """Ends the isolation of the CSRs, which would blame their keys for this failure of the archiving."""

    def __init__(self, failure: Failure) -> None:
        super().__init__()
        self.failure = failure


@dataclass(frozen=True)
class PassSettings:
    """What applies to all keys of a pass.

    Attributes:
        ca_obstacles, criteria: See ``Certification``.
        may_declare: A test of what the inventory may declare, if the pass may generate a root.
        adopts_keys: Whether step 1 accepts another program's key file on the evidence that step 2 accepts.
        unarchivable: By location, the refusal to generate each decryption key that lacks an item for step 2.
        owned: The items that fail after step 1 if their keys are another person's.
        is_rotation: See ``Generation``.
        refuses_clones: Whether another host's signing keys fail after step 1, unless they keep their names.
        refusals: By location, why step 1 must not generate a key there.
        missing: The locations that are known to have no key. A banned key is replaced although the vault expects it.
    """

    archiving: key_archive.ArchiveSettings = field(repr=False)
    placement: Placement
    ca_obstacles: Mapping[str, FileMissing] = field(default_factory=dict)
    may_declare: MayDeclare | None = field(default=None, repr=False)
    adopts_keys: bool = False
    unarchivable: Mapping[str, Refusal] = field(default_factory=dict)
    owned: Sequence[OwnedItem] = ()
    is_rotation: bool = False
    refuses_clones: bool = False
    refusals: Mapping[str, KeyopsError] = field(default_factory=dict)
    criteria: Criteria | None = None
    missing: Collection[str] = ()


class ProvisioningPass:
    """One pass over some keys of a host."""

    def __init__(
        self, host: ManagedHost, connection: BatchConnection, items: ItemsByModule, settings: PassSettings
    ) -> None:
        """Prepare a pass. ``connection`` is that of ``host``."""
        self._host = host
        self._connection = connection
        self._items = dict(items)
        self._settings = settings
        self._placement = settings.placement
        self._locations = [item["key"] for item in items["private_key"]]
        self._sealer = Sealer(connection)
        self._outcome = PassOutcome()
        self._facts_request = self._build_facts_request()
        self._inspections = self._attach_inspections()

    def exclude_keys(self, keys: Collection[str], modules: Iterable[str] = PASS_MODULES) -> None:
        """Make the operations of these modules skip some keys from now on."""
        if not keys:
            return
        for module in modules:
            self._items[module] = [item for item in self._items[module] if item["key"] not in keys]
        self._inspections.detach()
        self._inspections = self._attach_inspections()

    def run(self) -> PassOutcome:
        """Run the steps until all keys are done or a failure is fatal."""
        try:
            self._run_until_fatal()
            self._send_receipts()
        finally:
            self._inspections.detach()
        return self._outcome

    def foresee(self) -> None:
        """Instead of running the pass, have the next call show whether it would change anything."""
        first_call = generation.build_first_call(self._build_generation(self._items["private_key"], {}))
        self._connection.foresee([first_call, *self._inspections.list_calls()])
        self._inspections.detach()

    def run_generation(self) -> Isolated[Outcome[private_key.Row]]:
        """Run only step 1."""
        self._inspections.detach()
        return self._generate({})

    def _build_facts_request(self) -> key_archive.FactsRequest:
        host = self._host
        keys = [item["key"] for item in self._items["key_archive"]]
        belonging = lost_keys.find_expected_keys(host, keys, self._placement)
        declared = [*keys, *self._placement.reserved_locations]
        reserved = lost_keys.find_reserved(host, declared, self._placement)
        return key_archive.FactsRequest(belongs=sorted(belonging.in_task), reserved=reserved)

    def _attach_inspections(self) -> PassInspections:
        wants_drafts = not self._host.check_mode and csr_drafts.suit_issuers(self._items["key_certificate"])
        return PassInspections(self._connection, self._items, self._facts_request, wants_drafts)

    def _run_until_fatal(self) -> None:
        outcome = self._outcome
        generated = self._generate_archivable()  # 1
        outcome.generated = outcome.accept(generated)
        if outcome.fatal:
            return
        self._expect_lost_keys(outcome.generated)
        self._reserve_locations()
        # Archiving still reports a missing key, and logs that.
        missing = {row["key"] for row in outcome.generated.rows if row["action"] == "lost"}
        self.exclude_keys(generated.errors.keys() - missing.intersection(outcome.generated.lost_keys))
        self.exclude_keys(generated.errors, ("csr", "key_certificate"))
        self._refuse_takeovers()
        self._refuse_clones()

        self._inspections.draft_while_sealing()
        archived = self._archive()  # 2
        outcome.archived = outcome.accept(archived)
        if outcome.fatal:
            return
        self._expect_lost_keys(outcome.archived)
        self.exclude_keys(archived.errors)

        if not self._certify_drafts():  # 3, 4
            self._request_and_certify()
        self._inspections.csrs.detach()
        self._inspections.certificates.detach()
        self._record_certificates()  # 5

    def _generate_archivable(self) -> Isolated[Outcome[private_key.Row]]:
        """Run step 1 without generating a key that step 2 would refuse. Only its first call can show a wrong vault."""
        try:
            with vault_guard.interrupt_for_other_vault(self._host.vault):
                return self._generate(self._find_refusals())
        except vault_guard.OtherVaultFound as found:
            messages.report(found.message)  # the interrupted call may have been a prediction, which holds messages
        return self._generate(self._find_refusals())

    def _find_refusals(self) -> dict[str, KeyopsError]:
        """Return, by location, why no key may be generated there, such as that step 2 would refuse it."""
        settings = self._settings
        new_keys = self._list_possible_new_keys()
        unarchivable = archiving.find_unarchivable(self._host, settings.archiving, new_keys, self._items["key_archive"])
        return {**unarchivable, **settings.refusals, **settings.unarchivable}

    def _list_possible_new_keys(self) -> list[private_key.KeyItem]:
        """Return the items for which step 1 may generate a key. In an idle run, no archived key is among them."""
        expected = set(map(age_locations.get_file, self._facts_request.get("belongs", ())))
        expected.difference_update(self._settings.missing)
        items = []
        for item in self._items["private_key"]:
            may_replace = item["lost"] == "replace" or item["regenerate"] not in ("never", "fail")
            if may_replace or item["key"] not in expected:
                items.append(item)
        return items

    def _refuse_takeovers(self) -> None:
        """Fail the existing keys whose items name another owner."""
        kept = [row for row in self._outcome.generated.rows if row["action"] in ("kept", "adjusted")]
        key_ids = {row["key"]: row["key_id"] for row in kept if row["key_id"]}
        takeovers = former_owners.find_takeovers(self._host.vault, self._host.name, key_ids, self._settings.owned)
        errors = {key: Failure.of_error(takeover.explain()).build_row() for key, takeover in takeovers.items()}
        if errors:
            self._outcome.fail_keys(errors, Failure.of_keys(errors))
            self.exclude_keys(errors)

    def _refuse_clones(self) -> None:
        """Fail the signing keys that are another host's, if they would be certified for new names."""
        outcome = self._outcome
        if not self._settings.refuses_clones:
            return
        refusals = cloned_keys.find_refusals(self._host, self._items["private_key"], outcome, self._needs_new_names)
        errors = {key: refusal.build_row() for key, refusal in refusals.items()}
        if errors:
            outcome.refused_clones = list(errors)
            outcome.fail_keys(errors, Failure.of_keys(errors))
            self.exclude_keys(errors)

    def _needs_new_names(self, key: str) -> bool:
        """Return whether the pass would obtain a key's first certificate, or one with other names."""
        order = next((item for item in self._items["key_certificate"] if item["key"] == key), None)
        if order is None:
            return False
        (row,) = self._connection.call(key_certificate.INSPECT, None, keys=[order]).results
        csrs = [item for item in self._items["csr"] if item["key"] == key]
        return not row["certificate"] or any(
            cloned_keys.has_other_names(row, item, order["issuer_id"]) for item in csrs
        )

    def _send_receipts(self) -> None:
        """Send the queued receipts that no earlier call to the host has included."""
        sent: Archived = Archived.attempt(self._connection.send_queued)
        if sent.failure:
            archived = self._outcome.archived or sent
            failed = replace(archived, changed=True, failure=sent.failure, further_values=sent.further_values)
            self._outcome.archived = self._outcome.accept(Isolated(failed, is_fatal=True))

    def _generate(self, refusals: Mapping[str, KeyopsError]) -> Isolated[Outcome[private_key.Row]]:
        fatal = HOST_WIDE
        if 0 < len(self._list_keys_to_split()) < len(self._items["private_key"]):  # the others need one library less
            fatal = tuple(error_class for error_class in fatal if error_class is not MissingLibrary)

        def generate(items: Sequence[private_key.KeyItem]) -> Outcome[private_key.Row]:
            return generation.generate(self._build_generation(items, refusals))

        return isolation.run_isolated(Outcome, self._items["private_key"], generate, fatal, unsplit=(OptionError,))

    def _build_generation(
        self, items: Sequence[private_key.KeyItem], refusals: Mapping[str, KeyopsError]
    ) -> generation.Generation:
        may_declare = self._settings.may_declare
        return generation.Generation(
            self._host,
            items,
            self._settings.archiving["recovery_groups"] or [],
            self._place(items),
            refusals,
            presealing=self._plan_presealing(items),
            to_archive=self._list_keys_to_archive(),
            to_split=self._list_keys_to_split(),
            archived_files=self._list_adoptable_files(),
            roots=DeclaredRoots.select(self._items, may_declare) if may_declare else None,
            is_rotation=self._settings.is_rotation,
        )

    def _list_keys_to_split(self) -> list[str]:
        """Return the locations of the keys that step 2 archives with secret sharing."""
        archived = [item["key"] for item in self._items["key_archive"]]
        groups = self._settings.archiving["recovery_groups"] or []
        return archived if archived and any(group["threshold"] > 1 for group in groups) else []

    def _list_adoptable_files(self) -> dict[str, bool]:
        """Return, by path, ``accept_declared_usage`` of the PEM files and keystores that step 2 archives."""
        if not self._settings.adopts_keys:
            return {}
        files = [item for item in self._items["key_archive"] if KeyLocation.of_item(item).file and not item["format"]]
        return {item["key"]: item["accept_declared_usage"] for item in files}

    def _list_keys_to_archive(self) -> dict[str, list[str]]:
        """Return, by location, the option ``certificates`` of each key whose refusal would fail step 2."""
        if self._settings.archiving["on_refusal"] != "fail":
            return {}
        return {item["key"]: item["certificates"] for item in self._items["key_archive"]}

    def _plan_presealing(self, items: Iterable[private_key.KeyItem]) -> Presealing | None:
        """Return the groups and owners with which step 2 archives the keys that may be generated in memory."""
        settings = self._settings.archiving
        locations = {item["key"] for item in items if item["through_memory"]}
        archived = [item for item in self._items["key_archive"] if item["key"] in locations]
        if not archived:
            return None
        owners = {item["key"]: item["key_owner"] or settings["key_owner"] for item in archived}
        return Presealing(recovery_groups=settings["recovery_groups"] or [], owners=owners)

    def _archive(self, certified_ids: Collection[str] = ()) -> Isolated[Archived]:
        """Archive the keys, with the host's latest report on them; ``certified_ids`` is as in ``Archiving``."""
        all_items = self._items["key_archive"]
        facts = self._inspections.facts.take()
        absent = {row["key"] for row in self._outcome.generated.rows if row["state"] == "absent"}
        settled = {item["key"] for item in self._items["private_key"] if item["lost"] == "replace"}
        settled.update(row["key"] for row in self._outcome.generated.rows if row["action"] == "created")
        new_rows = [row for row in self._outcome.generated.rows if row["action"] in NEW_KEY_ACTIONS]
        generated_ids = {row["key_id"] for row in new_rows if row["key_id"]}
        if facts and any(row["refusal"] and row["key_id"] in generated_ids for row in facts.results):
            facts = None  # the host has made this report without knowing which keys are new

        def archive(items: Sequence[key_archive.KeyItem]) -> Archived:
            job = archiving.Archiving(
                self._host,
                items,
                self._settings.archiving,
                self._place(items),
                self._sealer,
                new_keys=self._list_predicted_keys(),
                certified_ids=certified_ids,
                absent=absent,
                settled=settled,
                generated_ids=generated_ids,
            )
            return archiving.archive(job, facts if len(items) == len(all_items) else None)

        return isolation.run_isolated(Archived, all_items, archive)

    def _request_and_certify(self) -> None:
        """Write the CSRs, and then obtain and install the certificates."""
        outcome = self._outcome
        try:
            requested = self._request()
        except _ReceiptsNotWritten as interruption:
            self._stop_sealed_keys(interruption.failure)
            requested = self._request()
        outcome.requested = outcome.accept(requested)
        if outcome.fatal:
            return
        self.exclude_keys(requested.errors)
        outcome.certified = outcome.accept(self._certify(self._inspections.certificates.take()))

    def _request(self) -> Isolated[Outcome[csr.Row]]:
        """Write the CSRs. The first call also writes the queued receipts, and may raise _ReceiptsNotWritten."""
        all_items = self._items["csr"]
        prediction = self._inspections.csrs.take()

        def request(items: Sequence[csr.KeyItem]) -> Outcome[csr.Row]:
            job = requesting.Requesting(self._host, items, self._list_sealed_keys())
            try:
                return requesting.request(job, prediction if len(items) == len(all_items) else None)
            except QueuedWriteFailed as error:
                raise _ReceiptsNotWritten(Failure.of_error(error)) from error

        return isolation.run_isolated(_Requested, all_items, request)

    def _stop_sealed_keys(self, failure: Failure) -> None:
        """Fail the archiving of the keys that this pass has sealed, because the host has no receipts for them."""
        archived = self._outcome.archived or Archived()
        sealed_ids = self._list_sealed_keys()
        errors = {row["key"]: failure.build_row() for row in archived.rows if row["key_id"] in sealed_ids}
        failures = [failure, archived.failure] if archived.failure else [failure]
        failed = replace(archived, failure=Failure.join(failures))
        self._outcome.archived = self._outcome.accept(Isolated(failed, errors))
        self.exclude_keys(errors)

    def _certify_drafts(self) -> bool:
        """Obtain certificates for the host's drafts, and write them with the CSRs in one call.

        Return False if there are no usable drafts, or if they could not be written. ``_request_and_certify`` then meets
        the same problem, and reports it for the key that has it.
        """
        outcome = self._outcome
        inspections = self._inspections
        usages = {receipt["key_id"]: receipt["usage"] for receipt in self._sealer.receipts}
        orders = self._items["key_certificate"]
        drafts = csr_drafts.select(inspections.csrs.reply, inspections.certificates.reply, orders, usages)
        if drafts is None:
            return False
        job = requesting.Requesting(self._host, self._items["csr"])
        requested = _Requested.attempt(lambda: requesting.check_drafts(job, drafts.written))
        if requested.failure:
            return False

        inspections.certificates.take()
        request = csr.WriteDraftsRequest(confirmed=self._list_sealed_keys(), csrs=drafts.csrs)
        write = self._connection.queue_tentative(csr.WRITE_DRAFTS, request, keys=self._items["csr"])
        try:
            certified = self._certify(drafts.inspection)
            sent = _Requested.attempt(self._connection.send_queued)  # without a certificate, there was no call
        except WriteAbandoned:
            return False
        if write.is_answered:
            outcome.requested = requested
            outcome.certified = outcome.accept(certified)
            return True

        # The call itself has failed.
        call: Outcome[Any] = sent if sent.failure else certified.outcome
        failed: Outcome[csr.Row] = Outcome(failure=call.failure, further_values=call.further_values)
        outcome.requested = outcome.accept(Isolated(failed, is_fatal=True))
        return True

    def _certify(self, inspection: HostReply[None, key_certificate.InspectionRow] | None) -> Isolated[Certified]:
        """Run the certification. It isolates the keys itself, and a repetition would order certificates twice."""
        items = self._items["key_certificate"]
        if not items:
            return Isolated(Certified(is_skipped=True))

        job = certification.Certification(
            self._host,
            items,
            presumes_requests=self._host.check_mode,
            predicted_keys=self._predict_keys_of_csrs(),
            ca_obstacles=self._settings.ca_obstacles,
            is_observed_later=True,
            criteria=self._settings.criteria,
        )
        certified = Certified.attempt(lambda: certification.certify(job, inspection))
        errors = {}
        for row in certified.rows:
            if row["error"]:
                errors[row["key"] or row["path"]] = row["error"]
        return Isolated(certified, errors, is_fatal=bool(certified.failure) and not errors)

    def _record_certificates(self) -> None:
        """Add the new certificates to the archive records."""
        archived = self._outcome.archived or Archived()
        newly_certified = {row["key"] for row in self._outcome.certificate_rows if row["changed"]}
        has_record = any(item["key"] in newly_certified for item in self._items["key_archive"])
        if not has_record:
            return

        marked_ids: Collection[str] = ()
        if self._host.check_mode:  # it predicts only that a key whose destruction has begun gets no new certificate
            key_ids = [row["key_id"] for row in archived.rows if row["key"] in newly_certified and row["key_id"]]
            marked_ids = destroyed_archives.find_marked(self._host.required_vault, key_ids)
            if not marked_ids:
                return
        again = self._archive(marked_ids)
        merged = pass_results.merge_archives(archived, again.outcome)
        self._outcome.archived = self._outcome.accept(replace(again, outcome=merged))

    def _place(self, items: Iterable[Mapping[str, Any]]) -> Placement:
        """Return the placement for an operation on these items, which names the pass's other keys on tokens."""
        selected = {item["key"] for item in items}
        shareable = [key for key in self._locations if can_be_shared(key)]
        return replace(self._placement, other_locations=[key for key in shareable if key not in selected])

    def _list_sealed_keys(self) -> dict[str, str]:
        """Return, by key ID, the digests of the sealed keys that this pass has stored in the vault."""
        return {receipt["key_id"]: receipt["sealed_key"] for receipt in self._sealer.receipts}

    def _list_predicted_keys(self) -> set[str]:
        """Return the locations at which a real run would have generated a key; none outside check mode."""
        return list_new_keys(self._outcome.generated) if self._host.check_mode else set()

    def _predict_keys_of_csrs(self) -> dict[str, PredictedKey]:
        """Return, by the path of each CSR that a real run would write, its key; nothing outside check mode."""
        if not self._host.check_mode:
            return {}
        new_keys = self._list_predicted_keys()
        # A CSR that only gets another mode or owner is returned in its row.
        rewritten = {row["key"]: row for row in self._outcome.request_rows if row["changed"] and not row["request"]}
        algorithms = {item["key"]: item["algorithm"] for item in self._items["private_key"]}
        keys = {}
        for item in self._items["csr"]:
            has_statement = bool(item.get("possession"))
            if item["key"] in new_keys:
                keys[item["path"]] = PredictedKey(algorithm=algorithms.get(item["key"]), has_statement=has_statement)
            elif item["key"] in rewritten:
                row = rewritten[item["key"]]
                keys[item["path"]] = PredictedKey(row["key_id"], row["algorithm"], row["usage"], has_statement)
        return keys

    def _reserve_locations(self) -> None:
        """Let no archived key move to a copy, even if the keys are later archived in parts."""
        found = {row["key"]: row["key_id"] for row in self._outcome.generated.rows}
        key_ids = {item["key"]: found.get(item["key"]) for item in self._items["key_archive"]}
        reserved = [*self._placement.reserved_locations, *lost_keys.list_reserved(key_ids)]
        self._placement = replace(self._placement, reserved_locations=reserved)

    def _expect_lost_keys(self, outcome: Outcome[Any]) -> None:
        """Have the later operations expect the keys that one has found lost, even if only a receipt names them."""
        lost = {location_notes.normalize(key): key_id for key, key_id in outcome.lost_keys.items()}
        self._placement = replace(self._placement, corrections={**self._placement.corrections, **lost})


def list_new_keys(generated: Outcome[private_key.Row]) -> set[str]:
    """Return the locations at which an outcome of the generation has a new key."""
    return {row["key"] for row in generated.rows if row["action"] in NEW_KEY_ACTIONS}
