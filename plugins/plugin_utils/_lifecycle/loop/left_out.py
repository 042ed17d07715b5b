# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name how keys differ from their items, in check mode and where a run's scope leaves out the correction."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ....module_utils._base import messages
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..._certificates.due_reasons import Check
from ..rotation.actions import NextStep
from ..rotation.planned_keys import PlannedKey
from ..rotation.rotation_items import REPLACING_VALUES
from . import facts, unrenewed_keys
from .history import Move
from .world import World

_CERTIFIED = "given a certificate"
_REMEDY = Remedy("run the playbook apply")
_REMEDY_WITHOUT_ISSUER = _REMEDY + ", have your CA sign the key's CSR, and install that certificate"
#: The operations of the upkeep name these themselves.
_NAMED_BY_UPKEEP = (
    Check.ALGORITHM,
    Check.BANNED,
    Check.CA_LIMITS,
    Check.ISSUER_CHANGED,
    Check.PLACEHOLDER,
    Check.UNCERTIFIED,
)


def list_absent_files(world: World) -> list[str]:
    """Return the key files whose items have ``state: absent``, if the run is to name those that still exist."""
    if not _advises_on_upkeep(world) or world.params["only"]:
        return []
    if not world.list_open():  # a warning is no reason to contact a host, which may be down
        return []
    return [item.key for item in world.items.declared if item.is_absent and item.location.file == item.key]


def report_upkeep(world: World, unremoved: Iterable[str]) -> None:
    """Name the upkeep that is left out. ``unremoved`` has the keys that exist despite ``state: absent``."""
    if not _advises_on_upkeep(world):
        return
    for key in unremoved:
        _report(key, "its item has state: absent", _REMEDY)
    for key in world.list_open(world.planned):
        planned = world.planned[key]
        if planned.row["key_id"] and planned.plan.step in (NextStep.NONE, NextStep.CERTIFY):
            for action, difference in _list_differences(world, planned):
                needs_operator = action == _CERTIFIED and not world.items.get_issuer(key)
                _report(key, difference, _REMEDY_WITHOUT_ISSUER if needs_operator else _REMEDY)


def show_upkeep(world: World, moves: Iterable[Move]) -> None:
    """In check mode, print what is known to differ. Report the values of ``regenerate`` that the run ignores."""
    for move in moves:
        planned = world.planned.get(move.key)
        if planned is None:
            continue
        key = escape_controls(move.key.partition("?")[0])
        value = world.items.get_declaration(move.key).options.get("regenerate")
        if value in REPLACING_VALUES and not world.scope.regenerates:
            cause = f"{key}: apply ignores regenerate: {value}, and replaces a key only when it is due"
            remedy = offer("Set regenerate: fail", "set_option", key=key, option="regenerate", value="fail")
            remedy += ". To replace the key now, set keyops_rotate_key_ids"
            messages.report(Message("regenerate-ignored-by-apply", cause, remedy, place=key))
        for action, difference in _list_differences(world, planned) if world.host.check_mode else ():
            world.host.show(escape_controls(f"{world.host.name}: {key} is to be {action}: {difference}"))


def _list_differences(world: World, planned: PlannedKey) -> Iterator[tuple[str, str]]:
    """Yield each correction that is known to be needed, with its reason. The operations compare more finely."""
    key = planned.key
    plan = planned.plan
    row = planned.row
    if row["key_id"] is None:
        if facts.find_loss(world, key) is None:
            yield "generated", "it does not exist"
        return
    is_first = world.scope.provides and facts.lacks_only_certificate(planned)
    stays = plan.step is NextStep.NONE or is_first or not world.scope.renews
    if row["has_other_protection"] and not (plan.is_banned and world.scope.renews):
        yield "given the permissions of its item", "its file lacks the mode, owner, group or passphrase of its item"
    if stays and planned.inspected.options.is_archived and not (planned.has_record or row["archived"]):
        yield "archived", "it is not archived"
    if is_first and world.scope.renews:
        yield _CERTIFIED, "it has no certificate"
    elif stays and not (plan.problem and world.scope.renews) and (difference := world.items.compare_request(key, row)):
        yield _CERTIFIED, difference
    services = world.history.read(key).get("services")
    if stays and services and services["is_outdated"]:
        yield "announced to its services", "its copies or services are out of date"


def report_renewal(world: World, planned: PlannedKey) -> None:
    """Name a key that is due in a run without renewals, unless the run has ordered a certificate for it."""
    key = planned.key
    reasons = [reason.text for reason in planned.plan.reasons if reason.check not in _NAMED_BY_UPKEEP]
    details = world.history.read(key)
    if not reasons or details.get("is_certified") or "certificate_row" in details:
        return
    if planned.plan.is_overdue:
        unrenewed_keys.report_left_out(world, planned, "; ".join(reasons))
    else:
        remedy = Remedy(f"Run {APPLY.playbook}, and schedule it")
        messages.report(Message("renewal-is-due", f"{key} is due for renewal: {'; '.join(reasons)}", remedy, place=key))


def _advises_on_upkeep(world: World) -> bool:
    return not (world.scope.provides or world.is_incident)


def _report(key: str, difference: str, remedy: Remedy) -> None:
    cause = escape_controls(f"{key}: {difference}. rotate does not apply that change")
    messages.report(Message("unapplied-change", cause, remedy, place=key))
