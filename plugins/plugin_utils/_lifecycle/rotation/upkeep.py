# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Execute the upkeep in the keys' plans (key_plans.py): generate, correct, archive, certify and remove keys.

1. Leave out the keys that are refused, and those of offline CAs.
2. Run one provisioning pass, without the missing keys whose items have mistakes or whose certificates could not be
   obtained (first_pass.py). It needs no call if the observation has foreseen that it changes nothing.
3. Archive the keys that may not match their items, and the matches of patterns.
4. Record what the status needs, and warn of cloned keys.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError, OptionError, PolicyRefused
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import key_archive
from ....module_utils._protocol.common import ErrorRow
from ..._ansible import misspelt_variables
from ..._ansible.declared_cas import DeclaredCas
from ..._ansible.failures import Failure
from ..._ansible.managed_host import Placement
from ..._ansible.outcomes import ErrorClasses, Outcome
from ..._certificates import ca_lineages, new_ca_keys
from ..._custody.archive import lost_keys
from ..._custody.archive.archive_results import Archived
from ..._custody.archive.sealer import Sealer
from ..._custody.owners import former_owners
from ..._items import refused_items
from ..._items.declarations import Declaration
from ..._state.ledger.entries import managed_keys
from ..declaration import derived_items, required_archives, unarchivable_keys
from ..declaration.module_items import ModuleLists
from ..operations import archiving, replaced_hosts
from ..operations.isolation import HOST_WIDE, Isolated
from ..provisioning import ca_order, cloned_keys, first_pass, split_addresses
from ..provisioning.first_pass import Provisioning
from ..provisioning.pass_observations import PassObservations
from ..provisioning.pass_results import PassOutcome, UpkeepValues
from ..provisioning.provisioning_pass import PassSettings
from . import key_plans
from .actions import UpkeepStep
from .rotation_items import REPLACING_VALUES
from .rotation_state import RotationState

#: In the first step these are mistakes in the inventory, which stop the upkeep before anything has changed.
MISTAKES: ErrorClasses = (*HOST_WIDE, OptionError, PolicyRefused)
#: By module, the steps for which a key is in that module's list.
_STEPS_BY_MODULE = {
    "private_key": {UpkeepStep.REMOVE, UpkeepStep.GENERATE, UpkeepStep.REPORT_LOSS, UpkeepStep.PROTECT},
    "key_archive": {UpkeepStep.ARCHIVE},
    "csr": {UpkeepStep.REQUEST},
    "key_certificate": {UpkeepStep.REQUEST},
    "key_services": {UpkeepStep.SERVE},
}

_StepsByKey = Mapping[str, Collection[UpkeepStep]]


@dataclass(frozen=True)
class Context:
    """What the upkeep needs of the play.

    Attributes:
        cas: The CAs that the inventory declares, which are certified first (ca_order.py).
        offline: The keys of the host's offline CAs. They may be absent, so none is generated.
        find_root_error: Returns why no key with ``ca_file`` or ``crl_file`` may be generated, or None.
    """

    clones: cloned_keys.Context = field(repr=False)
    addresses: split_addresses.Context | None = field(repr=False)
    cas: DeclaredCas | None = field(repr=False)
    offline: Collection[str]
    find_root_error: Callable[[], ErrorRow | None] = field(repr=False)


@dataclass
class Kept:
    """What the upkeep has done.

    Attributes:
        items: The lists of its pass.
        values: Its return values other than those of the operations.
        touched: The keys that it has changed, has failed for, or has left without a certificate.
    """

    outcome: PassOutcome = field(default_factory=PassOutcome)
    items: ModuleLists = field(default_factory=dict, repr=False)
    values: UpkeepValues = field(default_factory=UpkeepValues)
    touched: set[str] = field(default_factory=set)

    @property
    def is_complete(self) -> bool:
        """Whether neither the host, the vault nor the inventory has stopped it."""
        return self.outcome.certified is not None and not self.outcome.fatal

    @property
    def has_changed(self) -> bool:
        """Whether it has changed anything, or a certificate is still to come."""
        return bool(self.outcome.waiting) or any(part.changed for part in self.outcome.list_all())


def foresee(state: RotationState) -> None:
    """Have the observation show whether the upkeep has anything to change.

    A removal and a token need a call of their own, in which the host also completes what a killed run has left.
    So does giving up a lost age identity, which may change only its receipt.
    """
    try:
        all_lists = state.items.upkeep_lists
        settings = state.items.archive_settings
    except OptionError:  # ``run`` reports it, and the renewals go on
        return
    keys = set(state.list_open())
    are_present_files = all(item["key"] in keys and KeyLocation.of_item(item).file for item in all_lists["private_key"])
    may_give_up_identity = any(
        item["lost"] == "replace" and KeyLocation.of_item(item).capabilities.holds_key_history
        for item in all_lists["private_key"]
    )
    if may_give_up_identity or not (are_present_files and all_lists["private_key"]):
        return
    lists = {module: [item for item in items if item["key"] in keys] for module, items in all_lists.items()}
    pass_settings = PassSettings(settings, Placement(), adopts_keys=True)
    try:
        first_pass.foresee(Provisioning(state.host, state.connection, lists, pass_settings))
    except OptionError, PolicyRefused:  # likewise
        return


def run(state: RotationState, context: Context) -> Kept:
    """Execute the upkeep of all keys. A failure is in the outcome."""
    steps, errors = _select_steps(state, context)  # 1
    kept = Kept()
    first_keys = [key for key in steps if key in state.items.rotated and _is_first(state, key)]
    kept.values["_first_keys"] = [*first_keys, *errors]

    state.connection.watch([])  # of two concurrent runs, one generates a key and the other finds it
    stopped = Outcome[None].attempt(lambda: _execute(state, context, steps, kept))
    state.connection.forget_foreseen()
    state.is_upkeep_due = False
    if stopped.failure:
        kept.outcome.further.append(kept.outcome.accept(Isolated(stopped, is_fatal=True)))
    if errors:
        kept.outcome.fail_keys(errors, Failure.of_keys(errors))
    kept.touched.update(kept.values["_first_keys"])
    return kept


def _is_first(state: RotationState, key: str) -> bool:
    return key not in state.planned or state.planned[key].plan.is_first


def _select_steps(state: RotationState, context: Context) -> tuple[_StepsByKey, dict[str, ErrorRow]]:
    """Return the steps of each item, and the errors of the items that get none because they are refused."""
    items = state.items
    errors = refused_items.find(item for item in items.selected if item.key not in items.rotated)
    if state.host.policy is not None:
        open_keys = state.list_open()
        considered = [item for item in items.selected if item.key in open_keys]
        for item in required_archives.list_required(considered, state.host.policy, state.params["recovery_groups"]):
            errors[item.key] = required_archives.explain(item.key, item.usage).build_row()

    steps: dict[str, Collection[UpkeepStep]] = {}
    for item in items.selected:
        key = item.key
        if key in errors or key in context.offline:
            continue
        if key not in items.rotated or _take_over_unreadable(state, key):
            steps[key] = key_plans.plan_unexamined_item(item.is_absent, item.pattern is not None, state.scope)
        elif not state.progress.of(key).is_stopped:
            steps[key] = [upkeep.step for upkeep in state.planned[key].plan.upkeep]

    if not state.scope.renews:  # nothing else reports them
        errors.update(state.progress.list_errors())
    return steps, errors


def _take_over_unreadable(state: RotationState, key: str) -> bool:
    """Withdraw the error of a key that could not be inspected, if the operations may do better; return whether so.

    ``regenerate`` may replace such a key. In check mode, its token may be one that the run would create.
    """
    if key not in state.uninspected:
        return False
    is_predicted = state.host.check_mode and not state.items.get_declaration(key).location.file
    if not (is_predicted or state.scope.allows(UpkeepStep.REGENERATE)):
        return False
    state.progress.of(key).error = None
    return True


def _execute(state: RotationState, context: Context, steps: _StepsByKey, kept: Kept) -> None:
    host = state.host
    _report_ignored_regenerate(state)
    _show_findings(state, steps)
    lists, further = _build_lists(state, steps)
    kept.items = lists
    if lists["key_archive"] or further:
        archiving.require_usable(host, state.items.archive_settings)

    job = _build_job(state, context, lists)
    provisioned = first_pass.provision(job)  # 2
    outcome = provisioned.outcome
    kept.outcome = outcome
    state.upkept = {item["key"] for item in lists["private_key"]}
    for row in outcome.generated.rows:
        if row["key"] in job.settings.unarchivable and row["key_id"]:
            unarchivable_keys.report_existing(row["key"])
    if not outcome.fatal:
        _archive_further(state, further, outcome)  # 3
    if not host.check_mode:
        new_ca_keys.remember(outcome.generated.rows)
    if context.cas is not None:
        ca_order.assign_rounds(outcome.waiting, lists["key_certificate"], context.cas)

    kept.touched = _list_touched(outcome)
    _add_values(state, context, kept, provisioned.staged)
    if outcome.certified is not None:
        _record(state, context, kept, {**state.connection.certificates, **outcome.certified.installed})  # 4


def _report_ignored_regenerate(state: RotationState) -> None:
    if state.scope.allows(UpkeepStep.REGENERATE):
        return
    for item in state.items.declared:
        value = item.options.get("regenerate")
        if value in REPLACING_VALUES:
            key = escape_controls(item.key.partition("?")[0])
            cause = f"{key}: apply ignores regenerate: {value}, and replaces a key only when it is due"
            remedy = offer("Set regenerate: fail", "set_option", key=key, option="regenerate", value="fail")
            remedy += ". To replace the key now, set keyops_rotate_key_ids"
            messages.report(Message("regenerate-ignored-by-apply", cause, remedy, place=key))


def _show_findings(state: RotationState, steps: _StepsByKey) -> None:
    """In check mode, print the steps that are known to have work."""
    if not state.host.check_mode:
        return
    for key, planned in state.planned.items():
        for upkeep in planned.plan.upkeep:
            if upkeep.finding and key in steps:
                line = f"{state.host.name}: {key.partition('?')[0]} is to be {upkeep.step.value}: {upkeep.finding}"
                state.host.show(escape_controls(line))


def _build_lists(state: RotationState, steps: _StepsByKey) -> tuple[ModuleLists, list[key_archive.KeyItem]]:
    """Return the lists of the pass, and the items that are archived after it."""
    lists: ModuleLists = {}
    for module, items in state.items.upkeep_lists.items():
        lists[module] = [item for item in items if _STEPS_BY_MODULE[module].intersection(steps.get(item["key"], ()))]

    algorithms = {key: planned.row["algorithm"] for key, planned in state.planned.items() if _is_outgoing(state, key)}
    lists["private_key"] = [_describe_as_it_is(item, algorithms) for item in lists["private_key"]]
    further = [item for item in lists["key_archive"] if item["match"] is not None or item["key"] in algorithms]
    lists["key_archive"] = [item for item in lists["key_archive"] if item not in further]
    return lists, further


def _is_outgoing(state: RotationState, key: str) -> bool:
    return key in state.planned and state.planned[key].plan.may_not_match_item


def _describe_as_it_is(item: Mapping[str, Any], algorithms: Mapping[str, str | None]) -> Mapping[str, Any]:
    """Return an item of private_key that an outgoing key matches, so that only its permissions are corrected."""
    if item["key"] not in algorithms:
        return item
    algorithm = algorithms[item["key"]]
    return {**derived_items.build_outgoing_item(item, algorithm), "algorithm": algorithm, "regenerate": "never"}


def _build_job(state: RotationState, context: Context, lists: ModuleLists) -> Provisioning:
    """Return the input of the pass, in which CSRs wait for the CAs that this run creates on the controller."""
    host = state.host
    keys = {item["key"] for item in lists["private_key"]}
    declared = [item for item in state.items.declared if item.key in keys]
    new_cas = ca_order.NewCas(lists["key_certificate"])
    if context.cas is not None:
        new_cas = ca_order.plan_new_cas(lists["key_certificate"], context.cas, host.playbook_dir)

    unarchivable = {}
    if not state.params["recovery_groups"]:
        archived = [item.key for item in declared if item.is_archived and not _is_outgoing(state, item.key)]
        unarchivable = {key: unarchivable_keys.explain_not_generated(key) for key in archived}
    # A renewal replaces or refuses another person's key itself.
    renewed = {key for key, planned in state.planned.items() if UpkeepStep.REQUEST not in planned.plan.actions}
    settings = PassSettings(
        state.items.archive_settings,
        Placement(reserved_locations=[key for key in state.list_reserved() if key not in keys]),
        new_cas.obstacles,
        MISTAKES,
        None if context.cas is None else context.cas.may_declare_key,
        adopts_keys=True,
        unarchivable=unarchivable,
        owned=[item for item in state.items.owned if item.location not in renewed],
        clones=context.clones,
        refusals=_list_refusals(state, context, keys),
    )
    members = [item.key for item in declared if item.has_trust_files and item.is_present and _is_first(state, item.key)]
    root_error = context.find_root_error() if members else None
    mistakes = dict.fromkeys(members, root_error) if root_error else {}
    mistakes.update(_withhold_first_keys(state, declared))
    return Provisioning(host, state.connection, {**lists, "key_certificate": new_cas.items}, settings, mistakes)


def _withhold_first_keys(state: RotationState, declared: Sequence[Declaration]) -> dict[str, ErrorRow]:
    """Return an error for each location that has never had a key, if the host has a misspelt variable."""
    keys = [item.key for item in declared if item.is_present and _shows_no_key(state, item.key)]
    return misspelt_variables.withhold(keys, state.host.find_unknown_variables)


def _shows_no_key(state: RotationState, key: str) -> bool:
    """Return whether the host has reported neither a key at a location, nor a trace of a lost or banned one."""
    if key not in state.planned:
        return True
    row = state.planned[key].row
    return not (row["key_id"] or row["has_public_files"] or row["next_key_id"])


def _list_refusals(state: RotationState, context: Context, keys: Collection[str]) -> dict[str, KeyopsError]:
    """Return, by location, why no key may be generated there: one has vanished, or it must be another host's."""
    refusals: dict[str, KeyopsError] = {}
    for key, planned in state.planned.items():
        if planned.plan.problem and UpkeepStep.REPORT_LOSS in planned.plan.actions:
            refusals[key] = planned.plan.problem
    if context.addresses is None:
        return refusals

    items = [item for item in state.items.declared if item.key in keys and item.is_present and _may_be_new(state, item)]
    archived = [item for item in items if item.is_archived and not item.options.get("shared_hsm")]
    expected = lost_keys.find_expected_keys(state.host, []).on_host
    refusals.update(replaced_hosts.find_refusals(state.host, archived, state.params["key_owner"], expected))
    refusals.update(split_addresses.find_refusals(context.addresses, items))
    return refusals


def _may_be_new(state: RotationState, item: Declaration) -> bool:
    is_missing = item.key not in state.planned or state.planned[item.key].row["key_id"] is None
    return is_missing or item.options.get("regenerate") in REPLACING_VALUES


def _archive_further(state: RotationState, items: Sequence[key_archive.KeyItem], outcome: PassOutcome) -> None:
    """Archive the outgoing keys and the matches of patterns, and add that to the outcome of the pass."""
    settings = state.items.archive_settings
    placement = Placement(reserved_locations=[item["key"] for item in state.items.upkeep_lists["key_archive"]])
    patterns = [item for item in items if item["match"] is not None]
    outgoing: list[Any] = [
        derived_items.build_outgoing_item(item, state.planned[item["key"]].row["algorithm"])
        for item in items
        if item["match"] is None
    ]
    if outgoing:  # if such a key is refused, its successor is the remedy
        lenient: key_archive.ArchiveSettings = {**settings, "on_refusal": "skip"}
        job = archiving.Archiving(state.host, outgoing, lenient, placement, Sealer(state.connection))
        _archive(state, job, outcome)
    if patterns:
        sealer = Sealer(state.connection)
        job = archiving.Archiving(
            state.host, [], settings, placement, sealer, patterns=patterns, reports_takeovers=True
        )
        _archive(state, job, outcome)


def _archive(state: RotationState, job: archiving.Archiving, outcome: PassOutcome) -> None:
    def archive() -> Archived:
        try:
            return archiving.archive(job)
        finally:
            state.connection.send_queued()  # the receipts

    added = Archived.attempt(archive)
    earlier = outcome.archived or Archived()
    failure = Failure.join([part.failure for part in (earlier, added) if part.failure])
    outcome.archived = replace(earlier.merge(added), failure=failure)
    outcome.errors.update({row["key"]: row["refusal"] for row in added.rows if row["refusal"] and added.failure})


def _list_touched(outcome: PassOutcome) -> set[str]:
    touched = set(outcome.errors)
    for part in outcome.list_all():
        touched.update(str(row["key"]) for row in part.rows if row["changed"])
    return touched.union(str(row["key"]) for row in outcome.certificate_rows if row["problem"])


def _add_values(state: RotationState, context: Context, kept: Kept, staged: Sequence[str]) -> None:
    """Add the return values that the routine and the summary need."""
    outcome = kept.outcome
    values = kept.values
    changes = outcome.archived.has_only_new_certificates if outcome.archived else {}
    if any(changes.values()):
        values["_only_new_certificates"] = [key for key, is_only in changes.items() if is_only]
    if outcome.archived and outcome.archived.recipients:
        state.recipients.update(outcome.archived.recipients)
    if staged:
        values["staged"] = list(staged)
    if context.cas is not None and state.host.check_mode:
        _announce_new_cas(state, kept)
        unchecked_cas = ca_order.list_unchecked_cas(
            outcome.certificate_rows, kept.items["key_certificate"], context.cas
        )
        if unchecked_cas:
            values["unchecked_cas"] = unchecked_cas
    if outcome.certified is not None:
        values["services_outdated"] = bool(state.items.served) and kept.has_changed
        values["changed_keys"] = _list_changed_keys(outcome, state.host.check_mode)


def _announce_new_cas(state: RotationState, kept: Kept) -> None:
    """Note in check mode the CAs that a real run would have created, so that their CRLs are not missed."""
    first_keys = kept.values["_first_keys"]
    cas = {item.key for item in state.items.declared if item.usage == "certificate_signing" and item.key in first_keys}
    for row in kept.outcome.certificate_rows:
        if row["key"] in cas and row["changed"]:
            for host in (state.host.name, ""):  # an issuer without a host names a CA on the controller
                ca_lineages.announce_overdue_renewal(ca_lineages.name_ca(host, row["certificate"]))


def _list_changed_keys(outcome: PassOutcome, check_mode: bool) -> list[str]:
    """Return the keys whose change key_services may not see on the host.

    These are the replaced keys, those whose store has another certificate now and, in check mode, those that would get
    a certificate.
    """
    keys = []
    for row in outcome.generated.rows:
        holds_certificates = KeyLocation.parse(row["key"]).capabilities.holds_certificates
        if row["action"] == "replaced" or (row["action"] == "adjusted" and holds_certificates):
            keys.append(row["key"])
    if check_mode:
        keys += [row["key"] for row in outcome.certificate_rows if row["changed"] and row["key"]]
    return keys


def _record(state: RotationState, context: Context, kept: Kept, certificates: Mapping[str, str]) -> None:
    """Record the keys of the pass, and report the cloned ones. ``certificates`` has the installed ones as PEM."""
    host = state.host
    outcome = kept.outcome
    items = kept.items["private_key"]
    if host.vault is not None and not host.check_mode:
        paths = first_pass.list_certificate_paths(items)
        # The user's own tasks may prepare a successor.
        in_use = {key: path for key, path in paths.items() if not KeyLocation.parse(key).is_successor}
        managed_keys.record(host.vault, host.name, in_use)

    # The renewals record the other keys, from the observation.
    left = set(state.items.rotated).difference(kept.touched) if state.scope.renews else set()
    recorded = [item for item in items if item["key"] not in left]
    if recorded:
        lists = {**kept.items, "private_key": recorded}
        inspected = {key: planned.row["key_id"] for key, planned in state.planned.items()}
        ahead = state.params["ahead"]
        observations = PassObservations(lists, ahead, outcome, certificates, state.service_rows, inspected)
        observations.record(host, state.items.owned)

    cloned_keys.report(context.clones, items, outcome, certificates)
    if host.vault is not None and not host.check_mode and not outcome.fatal:
        # A key that is neither archived nor certified is nobody's yet, so its item's owner can still be corrected.
        archive_rows = outcome.archived.rows if outcome.archived else ()
        unused = {row["key"] for row in archive_rows if row["refusal"] and not certificates.get(row["key"])}
        rows = [row for row in outcome.generated.rows if row["key"] not in unused]
        locations = {row["key_id"]: row["key"] for row in rows if row["key_id"]}
        former_owners.note_owners(host.vault, host.name, locations, state.items.owned)
