# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The state of one task of applied_keys: the keys' latest plans, and what has been done and reported so far."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from ....module_utils._base import messages
from ....module_utils._base.messages import Message
from ....module_utils._protocol import key_archive, key_rotation, key_services
from ....module_utils._protocol.applied_keys import Options
from ....module_utils._protocol.common import Diff, ErrorRow, TaskResult
from ....module_utils._protocol.step import AnyStep
from ..._ansible.host_reply import HostFailed, HostReply
from ..._ansible.managed_host import ManagedHost, Placement
from ..._ansible.outcomes import Outcome
from ..._certificates.key_facts import Criteria
from ..._custody.archive import lost_keys
from ..._items import typed_values
from ..._state.ledger.holders import Sharers
from ..operations import archiving, isolation
from ..operations.batch_connection import BatchConnection
from ..operations.batch_steps import Inspection
from ..provisioning.issuer_upkeep import Upkeep
from . import actions, planned_keys, rotation_diffs, vanished_keys
from .actions import NextStep, Scope
from .planned_keys import InspectedKey, PlannedKey
from .rotation_inspections import InspectionReport, Inspections
from .rotation_items import RotationItems
from .rotation_progress import Progress

if TYPE_CHECKING:
    from ..._certificates.acme.renewal_information import RenewalAdvice

KeyInspection = Inspection[key_rotation.InspectionReply, key_rotation.InspectionRow]
#: Stands for the identity of such an issuer in a plan.
_NEW_CA = "a CA that this run creates"


@dataclass
class RotationState:
    """One host's keys during one task. ``connection`` is that of ``host``.

    Attributes:
        scope: What the run allows.
        is_upkeep_due: Whether this task has yet to do the run's upkeep.
        upkeep_values: The return values for that upkeep.
        upkept: The keys that have taken part in its pass.
        uninspected: The keys whose inspection has failed.
        unobserved: The keys that this task must not record, because it has no current description of them.
        awaiting_ca: The keys whose issuer is a CA in the controller's files that the run has yet to create.
        initial_key_ids: The IDs of the archived keys that the vault expected on the host before this task.
        vacated: In check mode, the locations at which a real run would have noted that no key is expected.
        key_inspection, archive_facts: The inspections that are attached for the current step, if any.
        planned: By key reference, the plan from the latest inspection.
        advice: By key reference, the renewal information of its ACME server.
        sharers: By key ID, the hosts of the play that have or had a key that is not archived.
        service_rows: By key reference, what key_services has reported at the start of the run.
        undeclared: By reference, the PEM certificate of each managed key that the task lacks; None if the key is gone,
            or a declared key has taken over its certificate file.
        discarded, prepared, switched: The keys for which this task has taken that step, which it does not repeat.
        partners: By key reference, the other hosts of a shared key that this task may switch.
        new_passphrases: The keys whose passphrase this task has changed.
        cleared: The keys with services as the task has found them; see ``service_outcomes.Cleared``.
        recipients: By the path of each age identity file that this task has archived, its recipients.
    """

    params: Options = field(repr=False)
    host: ManagedHost
    initial_key_ids: frozenset[str]
    criteria: Criteria
    items: RotationItems
    progress: Progress
    connection: BatchConnection
    inspections: Inspections
    scope: Scope = actions.ROTATE
    is_upkeep_due: bool = False
    upkeep_values: TaskResult = field(default_factory=dict)
    upkept: set[str] = field(default_factory=set)
    uninspected: set[str] = field(default_factory=set)
    unobserved: set[str] = field(default_factory=set)
    awaiting_ca: set[str] = field(default_factory=set)
    key_inspection: KeyInspection | None = None
    archive_facts: Inspection[key_archive.FactsReply, key_archive.FactsRow] | None = None
    planned: dict[str, PlannedKey] = field(default_factory=dict)
    advice: Mapping[str, RenewalAdvice] = field(default_factory=dict)
    sharers: Mapping[str, Sharers] = field(default_factory=dict)
    issuers: Upkeep = field(default_factory=Upkeep)
    service_rows: dict[str, key_services.Row] = field(default_factory=dict)
    undeclared: dict[str, str | None] = field(default_factory=dict)
    discarded: set[str] = field(default_factory=set)
    prepared: set[str] = field(default_factory=set)
    switched: set[str] = field(default_factory=set)
    partners: dict[str, list[str]] = field(default_factory=dict)
    new_passphrases: Sequence[str] = ()
    recipients: dict[str, list[str]] = field(default_factory=dict)
    cleared: dict[str, list[str]] = field(default_factory=dict)
    vacated: list[str] = field(default_factory=list)
    changed: bool = False
    diff: list[Diff] = field(default_factory=list)

    def list_open(self, keys: Iterable[str] | None = None) -> list[str]:
        """Return those of the keys, by default of all, that the run has not stopped."""
        candidates = self.items.rotated if keys is None else keys
        return [key for key in candidates if not self.progress.of(key).is_stopped]

    def list_items(self, keys: Iterable[str]) -> list[key_rotation.KeyItem]:
        """Return the keys' items of key_rotation."""
        return [self.items.rotated[key] for key in keys]

    def list_revoked(self) -> list[str]:
        """Return the keys whose certificates count as revoked."""
        return [key for key, planned in self.planned.items() if planned.inspected.revocation]

    def list_reserved(self) -> list[str]:
        """Return the locations from which no archived key may move to a copy."""
        key_ids: dict[str, str | None] = dict.fromkeys(self.items.rotated)
        key_ids.update({key: planned.row["key_id"] for key, planned in self.planned.items()})
        return lost_keys.list_reserved(key_ids)

    def build_placement(self) -> Placement:
        """Return what the next operation must know about the locations of the host's keys."""
        return Placement(reserved_locations=self.list_reserved(), corrections=dict.fromkeys(self.vacated, ""))

    def take_key_inspection(self) -> InspectionReport | None:
        """End the inspection of the step's keys, and return its reply if that is current."""
        inspection = self.key_inspection
        self.key_inspection = None
        return inspection.detach() if inspection else None

    def take_archive_facts(self) -> HostReply[key_archive.FactsReply, key_archive.FactsRow] | None:
        """End the inspection of the keys to archive, and return its reply if that is current."""
        inspection = self.archive_facts
        self.archive_facts = None
        return inspection.detach() if inspection else None

    def select(self, *steps: NextStep) -> list[PlannedKey]:
        """Return the keys whose next step is one of these. A key that this run has replaced is only finished."""
        selected = []
        for key in self.list_open(self.planned):
            planned = self.planned[key]
            step = planned.plan.step
            if step in steps and (step is NextStep.FINISH or not self.progress.of(key).is_replaced):
                selected.append(planned)
        return selected

    def inspect(self, keys: Sequence[str]) -> None:
        """Read the host's present description of these keys, from the last call if that has returned it."""
        items = self.list_items(keys)
        self.connection.watch(items)
        reply = self.take_key_inspection()
        if reply:
            attached = self.list_items(row["key"] for row in reply.results if row["key"] in self.items.rotated)
            self.inspections.add(attached, reply)
            return

        def inspect_some(some: Sequence[key_rotation.KeyItem]) -> Outcome[None]:
            some_reply = self.connection.call(key_rotation.INSPECT, None, keys=list(some))
            self.inspections.add(some, some_reply)
            return Outcome()

        self.run_isolated(items, inspect_some)
        self.uninspected.update(key for key in keys if key not in self.inspections.rows)

    def plan(self, keys: Iterable[str]) -> None:
        """Plan the keys from their latest inspection."""
        inspected = [self._describe(key) for key in self.list_open(keys)]
        for planned in self.build_plans(inspected):
            is_postponed = self.progress.of(planned.key).postponement is not None
            plan = planned.plan.postpone_switch() if is_postponed else planned.plan
            self.planned[planned.key] = replace(planned, plan=plan)

    def build_plans(self, inspected: Sequence[InspectedKey]) -> list[PlannedKey]:
        """Return the plans of these keys, without keeping them."""
        criteria = replace(self.criteria, fresh_key_ids=frozenset(self.progress.fresh_key_ids))
        host = self.host
        return planned_keys.plan_all(
            inspected,
            criteria,
            host.vault,
            host.name,
            host.all_names,
            host.read_shared_keys,
            host.is_issuer,
            self._find_group_refusal,
            host.has_fixed_crl_url,
            host.read_trusted_roots,
        )

    def _find_group_refusal(self, key: str) -> Message | None:
        """Return why a key's successor could not be sealed to the recovery groups, or None."""
        return (
            archiving.predict_refusal(self.host, self.items.archive_settings) if self.items.is_archived(key) else None
        )

    def accept_plans(self, keys: Iterable[str]) -> None:
        """Report the messages of the keys' plans, and stop the keys that cannot proceed."""
        for key in self.list_open(keys):
            planned = self.planned[key]
            messages.report(*planned.messages)
            progress = self.progress.of(key)
            is_done = progress.is_replaced and (planned.row["state"] == "current" or progress.is_withheld)
            if planned.plan.problem and (planned.plan.is_urgent or not is_done):
                self.progress.fail(key, planned.plan.problem)

    def _describe(self, key: str) -> InspectedKey:
        item = self.items.rotated[key]
        row = self.inspections.rows[key]
        options = replace(
            planned_keys.build_options(item, row["usage"]),
            can_certify=self.items.can_renew(key),
            issuer_not_after=self.issuers.not_after.get(key),
            replaces_placeholder=self.items.has_purpose(key),
            is_ca=self.items.is_ca(key),
            changed_limits=self.items.list_changed_limits(key, row["leaf"]),
            is_selected=bool(self.params["only"]),
            is_unarchivable=self.items.is_unarchivable(key),
            is_archived=self.items.is_archived(key),
            replaces_lost=self.items.get_declaration(key).options.get("lost") == "replace",
            is_always_regenerated=self.items.get_declaration(key).options.get("regenerate") == "always",
        )
        if key in self.awaiting_ca:
            options = replace(options, issuer_id=_NEW_CA)
        services = self.service_rows.get(key)
        progress = self.progress.of(key)
        ca_lineage, ca_subject = self.progress.read_ca(key)
        return InspectedKey(
            item=item,
            options=options,
            row=row,
            advice={} if progress.is_replaced else self.advice.get(key, {}),
            is_delivered=progress.outcome == "delivered",
            sharers=self.sharers.get(row["key_id"] or ""),
            ca_records=self.issuers.records.get(key),
            ca_lineage=ca_lineage,
            ca_subject=ca_subject or self.issuers.subjects.get(key),
            leaves_old_key=key in self.progress.shared and progress.key_id is not None,
            foreign=self.items.compare_foreign(key, row, self.host) if self.scope.renews else None,
            terms=self.items.list_terms(key),
            was_banned=self.is_upkeep_due and vanished_keys.was_banned(self.host, item, row),
            request_difference=self.items.compare_request(key, row) if self._names_differences else "",
            has_outdated_services=bool(services and (services["changed"] or services["pending"])),
            scope=self.scope if self.is_upkeep_due else actions.ROTATE,
        )

    @property
    def _names_differences(self) -> bool:
        """Whether the plans are printed or become advice. Otherwise the operations' own comparison is enough."""
        if self.is_upkeep_due:
            return self.host.check_mode
        return self.progress.is_first and not (self.scope.keeps_up or self.criteria.compromised or self.prepared)

    def begin_step(self, keys: Sequence[str], last_steps: Collection[AnyStep] | None = None) -> None:
        """Watch the keys of the next step, and have its calls, or those with its ``last_steps``, inspect them again."""
        items = self.list_items(keys)
        self.connection.watch(items)
        if not self.host.check_mode:
            self.take_key_inspection()
            self.key_inspection = self.connection.attach(key_rotation.INSPECT, None, items, after=last_steps)

    def end_step(self, keys: Sequence[str]) -> None:
        """Plan the keys of a step again. In check mode nothing has changed."""
        if not self.host.check_mode:
            self.refresh(keys)

    def refresh(self, keys: Sequence[str]) -> None:
        """Inspect and plan those of the keys that the run has not stopped."""
        self.inspect(self.list_open(keys))
        self.plan(keys)
        self.accept_plans(keys)

    def run_isolated[ItemT: Mapping[str, Any], RowT](
        self,
        items: Sequence[ItemT],
        work: Callable[[Sequence[ItemT]], Outcome[RowT]],
        owners: Mapping[str, str] | None = None,
    ) -> Sequence[RowT]:
        """Run an operation for the items, stop the keys that fail, and return its rows.

        Args:
            owners: By the location of a successor or predecessor, the key to which its item belongs.

        Raises:
            HostFailed: The failure is not that of a key.
        """
        isolated = isolation.run_isolated(Outcome, items, work)
        self.absorb(isolated.outcome)
        if isolated.is_fatal:
            raise HostFailed(isolated.outcome.build_result())
        self.fail_all(isolated.errors, owners or {})
        return isolated.outcome.rows

    def absorb(self, outcome: Outcome[Any]) -> None:
        """Add an operation's changes to the task's."""
        self.diff += rotation_diffs.omit_successor_files(outcome.diff)
        if outcome.changed:
            self.changed = True

    def fail_all(self, errors: Mapping[str, ErrorRow], owners: Mapping[str, str]) -> None:
        """Stop the keys to which these errors belong; ``owners`` is as in ``run_isolated``."""
        for location, error in errors.items():
            self.progress.fail(owners.get(location, location), error)

    def leave(self, key: str) -> None:
        """Skip a key that a concurrent run has changed."""
        progress = self.progress.of(key)
        progress.outcome = "overtaken"
        progress.is_stopped = True
        # An order would replace the other run's certificate, and neither run would notify the services of that.
        self.withdraw_order(key)
        cause = f"another run has changed {key} meanwhile, so this run leaves it to that one"
        messages.report(Message("overtaken-by-another-run", cause, place=key))

    def withdraw_order(self, key: str) -> None:
        """Stop asking the role for a certificate of a key or its successor."""
        requests = self.progress.requests
        requests.waiting = [row for row in requests.waiting if row["declared_key"] != key]

    def mark_replaced(self, key: str, outcome: str) -> None:
        """Record that a key is ``renewed``; or, in check mode, that it would be that, ``rotated`` or ``waiting``."""
        progress = self.progress.of(key)
        if progress.is_stopped:
            return
        progress.outcome = outcome
        progress.is_replaced = True
        progress.is_served = False
        self.changed = True  # also if the role's tasks have installed the certificate

    def predict_rotation(self, key: str) -> None:
        """Record in check mode that a key's successor would be prepared, and whether it would then have to wait."""
        if self.needs_operator(key):
            self.mark_replaced(key, "waiting")
            return
        if not self.progress.of(key).is_stopped:
            written = self.items.get_declaration(key).request.get("subject_alt_name") or []
            names = typed_values.read_list({}, written, "subject_alt_name")
            self.diff += rotation_diffs.build(self.items.rotated[key], self.planned[key].row, names)
        self.mark_replaced(key, "rotated")

    def needs_notification(self, key: str) -> bool:
        """Return whether the role must run before the key's rotation can be finished."""
        return key in self.items.served

    def needs_operator(self, key: str) -> bool:
        """Return whether only the operator can obtain the certificate of the key's successor."""
        return bool(self.items.rotated[key]["certificate"]) and self.items.get_issuer(key) is None

    def is_waiting_for_issuer(self, key: str) -> bool:
        """Return whether this task asks the role to obtain the key's certificate."""
        return any(row["declared_key"] == key for row in self.progress.requests.waiting)
