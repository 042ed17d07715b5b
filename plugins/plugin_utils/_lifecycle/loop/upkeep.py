# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step PROVIDE at level 0: generate, correct, archive, certify and remove keys, so that they match their items.

All keys share one pass (first_pass.py). It needs no call if the run's first call has foreseen that it changes nothing.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError, OptionError, PolicyRefused
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol import key_certificate
from ....module_utils._protocol.common import ErrorRow
from ..._ansible import misspelt_variables
from ..._ansible.failures import Failure
from ..._ansible.managed_host import Placement
from ..._certificates import ca_lineages, held_orders, new_ca_keys
from ..._custody.archive import lost_keys
from ..._custody.owners import former_owners
from ..._items import unknown_names
from ..._items.declarations import Declaration
from ..declaration import derived_items, unarchivable_keys
from ..declaration.module_items import ModuleLists
from ..operations import replaced_hosts
from ..provisioning import ca_order, cloned_keys, first_pass, split_addresses, unnamed_servers
from ..provisioning.first_pass import Provisioned, Provisioning
from ..provisioning.pass_results import PassOutcome
from ..provisioning.provisioning_pass import NEW_KEY_ACTIONS, PassSettings
from ..rotation.actions import NextStep
from ..rotation.rotation_items import REPLACING_VALUES
from . import archives, facts, left_out, passes
from .details import Details, OperationRows
from .history import HOST, Depth, Event, Move, Step
from .world import World


def foresee(world: World) -> None:
    """Have the next call show whether the pass has anything to change.

    A removal and a token need a call of their own, in which the host also completes what a killed run has left.
    So does giving up a lost age identity, which may change only its receipt.
    """
    all_lists = world.items.upkeep_lists
    keys = set(world.list_open())
    are_present_files = all(item["key"] in keys and KeyLocation.of_item(item).file for item in all_lists["private_key"])
    may_give_up_identity = any(
        item["lost"] == "replace" and KeyLocation.of_item(item).capabilities.holds_key_history
        for item in all_lists["private_key"]
    )
    if may_give_up_identity or world.items.archive_error or not (are_present_files and all_lists["private_key"]):
        return
    lists = {module: [item for item in items if item["key"] in keys] for module, items in all_lists.items()}
    settings = PassSettings(world.items.archive_settings, Placement(), adopts_keys=True)
    try:
        first_pass.foresee(Provisioning(world.host, world.connection, lists, settings))
    except OptionError, PolicyRefused:  # the pass finds the key that has the mistake
        return


def provide(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Run the pass for these moves."""
    host = world.host
    left_out.show_upkeep(world, moves)
    job = _build_job(world, moves)
    keys = [item["key"] for item in job.items["private_key"]]
    if not keys:
        yield from map(Event, moves)
        return

    world.watch([])  # of two concurrent runs, one generates a key and the other finds it
    observed = [key for key in keys if key in world.items.rotated]
    provisioned = passes.run(world, observed, job, expects_changes=any(_is_missing(world, key) for key in observed))
    outcome = provisioned.outcome
    errors = _list_errors(outcome, keys)
    yield passes.note_changes(Step.PROVIDE, outcome.list_all(), _describe_rows(outcome))
    yield from _build_events(world, moves, job, provisioned, errors)
    yield from _list_other_failures(outcome, errors, {move.key for move in moves})
    passes.require_host(outcome)

    _report(world, job, outcome)
    if not host.check_mode:
        new_ca_keys.remember(outcome.generated.rows)
    if host.vault is not None and not (host.check_mode or outcome.fatal):
        _note_owners(world, outcome)


def _list_errors(outcome: PassOutcome, keys: Sequence[str]) -> dict[str, ErrorRow]:
    """Return the errors of the pass by location. An issuer's own words do not say which key lacks what."""
    errors = dict(passes.list_errors(outcome, keys))
    for key in (str(row["key"]) for row in outcome.certificate_rows if row["error"]):
        if key in errors and key not in errors[key]["message"]:
            errors[key] = Failure.of_row(errors[key]).add_context(f"No certificate for {key}").build_row()
    return errors


def _is_missing(world: World, key: str) -> bool:
    return key not in world.planned or world.planned[key].row["key_id"] is None


def _is_uncertified(world: World, key: str) -> bool:
    return _is_missing(world, key) or facts.lacks_only_certificate(world.planned[key])


def build_lists(world: World, moves: Sequence[Move]) -> ModuleLists:
    """Return the lists of the pass. An existing key that is only protected takes part if its permissions differ."""
    complete = {move.key for move in moves if move.depth > Depth.KEY}
    whole_keys = complete.union(move.key for move in moves if _is_missing(world, move.key))
    protected = {move.key for move in moves} - whole_keys
    lists: ModuleLists = {}
    for module, items in world.items.upkeep_lists.items():
        keys = whole_keys if module in ("private_key", "key_archive") else complete
        lists[module] = [item for item in items if item["key"] in keys]
    for item in world.items.upkeep_lists["private_key"]:
        planned = world.planned[item["key"]] if item["key"] in protected else None
        if planned and planned.row["has_other_protection"] and not planned.plan.is_banned:
            algorithm = planned.row["algorithm"]
            as_it_is = derived_items.build_outgoing_item(item, algorithm)
            lists["private_key"].append({**as_it_is, "algorithm": algorithm, "regenerate": "never"})
    return lists


def _build_job(world: World, moves: Sequence[Move]) -> Provisioning:
    """Return the input of the pass, in which CSRs wait for the CAs that this run creates on the controller."""
    host = world.host
    items = world.items
    cas = world.play.cas
    lists = build_lists(world, moves)
    keys = {item["key"] for item in lists["private_key"]}
    # A renewal replaces or refuses another person's key itself, and has its own rule for one that needs an archive.
    provided = {move.key for move in moves if move.depth > Depth.KEY or _is_missing(world, move.key)}
    declared = [item for item in items.declared if item.key in provided and item.is_present]
    new_cas = ca_order.NewCas(lists["key_certificate"])
    if cas is not None:
        new_cas = ca_order.plan_new_cas(lists["key_certificate"], cas, host.playbook_dir)
    unarchivable = [item.key for item in declared if item.is_archived and not world.params["recovery_groups"]]
    settings = PassSettings(
        items.given_archive_settings if items.archive_error else items.archive_settings,
        Placement(reserved_locations=[key for key in world.list_reserved() if key not in keys]),
        new_cas.obstacles,
        may_declare=None if cas is None else cas.may_declare_key,
        adopts_keys=True,
        unarchivable={key: unarchivable_keys.explain_not_generated(key) for key in unarchivable},
        owned=[item for item in items.owned if item.location in provided],
        refuses_clones=True,
        refusals=_list_refusals(world, declared),
        missing=[key for key in keys if key in world.planned and _is_missing(world, key)],
    )
    lists["key_certificate"] = new_cas.items
    return Provisioning(host, world.connection, lists, settings, _find_outside_mistakes(world, declared))


def _find_outside_mistakes(world: World, declared: Sequence[Declaration]) -> dict[str, ErrorRow]:
    """Return, by location, a mistake outside the item because of which no first key is generated."""
    members = [item.key for item in declared if item.has_trust_files and _is_uncertified(world, item.key)]
    root_error = world.play.find_root_error() if members else None
    mistakes = dict.fromkeys(members, root_error) if root_error else {}
    untouched = [item.key for item in declared if _shows_no_key(world, item.key)]
    return {**mistakes, **misspelt_variables.withhold(untouched, world.host.find_unknown_variables)}


def _shows_no_key(world: World, key: str) -> bool:
    """Return whether the host has reported neither a key at a location, nor a trace of a lost or banned one."""
    if key not in world.planned:
        return True
    row = world.planned[key].row
    return not (row["key_id"] or row["has_public_files"] or row["next_key_id"])


def _list_refusals(world: World, declared: Sequence[Declaration]) -> dict[str, KeyopsError]:
    """Return, by location, why no key may be generated there: one has vanished, or it must be another host's."""
    refusals = {item.key: loss for item in declared if (loss := facts.find_loss(world, item.key))}
    if world.host.vault is None:
        return refusals
    items = [
        item for item in declared if _is_missing(world, item.key) or item.options.get("regenerate") in REPLACING_VALUES
    ]
    archived = [item for item in items if item.is_archived and not item.options.get("shared_hsm")]
    expected = lost_keys.find_expected_keys(world.host, []).on_host
    refusals.update(replaced_hosts.find_refusals(world.host, archived, world.params["key_owner"], expected))
    refusals.update(split_addresses.find_refusals(world.host, items))
    return refusals


def _describe_rows(outcome: PassOutcome) -> Details:
    rows: OperationRows = {
        "generated": list(outcome.generated.rows),
        "requested": list(outcome.request_rows),
        "certified": list(outcome.certificate_rows),
    }
    details = archives.describe(outcome.archived) if outcome.archived else Details()
    return {**details, "rows": {**rows, **details.get("rows", {})}}


def _build_events(
    world: World, moves: Sequence[Move], job: Provisioning, provisioned: Provisioned, errors: Mapping[str, ErrorRow]
) -> Iterator[Event]:
    """Yield the event of each move."""
    outcome = provisioned.outcome
    changed = {row["key"] for part in outcome.list_all() for row in part.rows if row["changed"]}
    changed.update(provisioned.published)
    generated = {row["key"]: row for row in outcome.generated.rows}
    certificates = _describe_certificates(world, job, provisioned)
    for move in moves:
        key = move.key
        row = generated.get(key)
        details = certificates.get(key, Details())
        error = errors.get(key)
        if "certificate_row" in details and not (error or "order" in details or world.host.check_mode):
            urgent = held_orders.find_urgency(details["certificate_row"], world.items.get_declaration(key).has_services)
            error = urgent.build_row() if urgent else None
        if row and row["action"] in NEW_KEY_ACTIONS:
            details["is_generated"] = True
        if (row and _is_hidden_change(row)) or (world.host.check_mode and details.get("is_certified")):
            details["is_announced"] = True
        if key in changed:  # nothing has watched this change
            world.connection.fingerprints.pop(key, None)
        # A key that is on its way out is not held up by its permissions, nor an unfinished switch by anything.
        is_switched = key in world.planned and world.planned[key].plan.step is NextStep.FINISH and world.scope.renews
        continues = is_switched or (move.depth is Depth.KEY and not _is_missing(world, key))
        yield Event(
            move,
            key_id=row["key_id"] if row and row["action"] != "lost" else None,
            changed=key in changed,
            error=error,
            stops=bool(error) and not continues,
            needs_serving=key in changed and key in world.items.served,
            details=details,
        )


def _is_hidden_change(row: Mapping[str, Any]) -> bool:
    """Return whether key_services may not see a change on the host: a replaced key, or a store's new certificate."""
    holds_certificates = KeyLocation.parse(row["key"]).capabilities.holds_certificates
    return row["action"] == "replaced" or (row["action"] == "adjusted" and holds_certificates)


def _describe_certificates(world: World, job: Provisioning, provisioned: Provisioned) -> dict[str, Details]:
    """Return, by key, what has become of each certificate that the pass has found lacking."""
    outcome = provisioned.outcome
    described: dict[str, Details] = {}
    for row in outcome.certificate_rows:
        if row["changed"]:
            described[str(row["key"])] = Details(is_certified=bool(row["problem"]), held=row["held"])
        elif row["problem"]:
            described[str(row["key"])] = Details(certificate_row=row, held=row["held"])
    unknown_names.add_to_rows(outcome.waiting, world.play.names)
    for waiting in outcome.waiting:
        key = key_certificate.get_declared_key(waiting)
        described.setdefault(key, Details()).update(Details(order=waiting, is_staged=key in provisioned.staged))
    if world.play.cas is not None and world.host.check_mode:
        rows = {row["key"]: row for row in outcome.certificate_rows}
        for ca in ca_order.list_unchecked_cas(outcome.certificate_rows, job.items["key_certificate"], world.play.cas):
            for key in ca["needed_by"]:
                described[key].update(Details(unchecked_ca=ca, certificate_row=rows[key]))
    return described


def _list_other_failures(
    outcome: PassOutcome, errors: Mapping[str, ErrorRow], keys: Collection[str]
) -> Iterator[Event]:
    """Yield the failures of the keys without an item, such as predecessors, and those that name no key."""
    for location in errors.keys() - keys:
        yield Event(Move(location, Step.PROVIDE), error=errors[location], stops=True)
    for part in outcome.list_all():
        failure = part.failure
        if failure and part is not outcome.fatal and not errors:
            yield Event(Move(HOST, Step.PROVIDE), error=failure.build_row())


def _report(world: World, job: Provisioning, outcome: PassOutcome) -> None:
    """Report what the pass has shown about the keys that it has not refused."""
    for row in outcome.generated.rows:
        if row["key"] in job.settings.unarchivable and row["key_id"]:
            unarchivable_keys.report_existing(row["key"])
    for certified in outcome.certificate_rows:
        key = str(certified["key"])
        had_certificate = key in world.planned and world.planned[key].row["leaf"]
        if had_certificate and certified["problem"] and not certified["error"] and facts.is_unannounced(world, key):
            messages.report(unnamed_servers.explain(key))
        is_new_ca = world.items.get_declaration(key).usage == "certificate_signing" and _is_uncertified(world, key)
        if world.host.check_mode and is_new_ca and certified["changed"]:  # its CRL cannot be asked for
            for host in (world.host.name, ""):  # an issuer without a host names a CA on the controller
                ca_lineages.announce_overdue_renewal(ca_lineages.name_ca(host, certified["certificate"]))
    if outcome.certified is not None:
        installed = {**world.connection.certificates, **outcome.certified.installed}
        compare = partial(cloned_keys.report, world.host, job.items["private_key"], outcome, installed)
        world.comparisons.append(compare)


def _note_owners(world: World, outcome: PassOutcome) -> None:
    """Note who owns each key. One that is neither archived nor certified is nobody's yet, and can get another owner."""
    installed = {**world.connection.certificates, **(outcome.certified.installed if outcome.certified else {})}
    archive_rows = outcome.archived.rows if outcome.archived else ()
    unused = {row["key"] for row in archive_rows if row["refusal"] and not installed.get(row["key"])}
    locations = {
        row["key_id"]: row["key"] for row in outcome.generated.rows if row["key_id"] and row["key"] not in unused
    }
    former_owners.note_owners(world.host.required_vault, world.host.name, locations, world.items.owned)
