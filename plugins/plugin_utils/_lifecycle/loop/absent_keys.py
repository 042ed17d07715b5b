# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide what becomes of a key that the host cannot read or does not have, before any step depends on it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import KeyNotFound
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._protocol import key_services
from ....module_utils._protocol.common import ErrorRow
from ..._certificates import absent_cas
from . import absent_tokens, checks
from .details import Details
from .history import Event, Move, Step
from .world import World


def find_offline_cas(world: World) -> Iterator[Event]:
    """Mark the keys of the offline CAs that are in use. They may be absent, so none is generated."""
    host = world.host
    for key in world.list_open():
        if not world.scope.provides or world.items.rotated[key]["usage"] != "certificate_signing":
            continue
        copies = [absent_cas.read_copy(host.vault, name, key) for name in (host.name, "localhost")]
        # Only then is the inventory searched.
        may_be_offline = world.items.replaces_lost(key) or any(copy and copy.is_offline for copy in copies)
        if not (may_be_offline and host.is_offline(host.name, key)):
            continue
        if not world.scope.renews:  # otherwise it is inspected, if its host is switched on
            remedy = f"To change it, run {APPLY.name} without offline in its issuers"
            host.show(escape_controls(f"{host.name}: {key} is skipped, because its CA is offline. {remedy}."))
        yield Event(Move(key, Step.FIND), stops=not world.scope.renews, details=Details(is_offline=True))


def evaluate_missing(world: World, key: str) -> Event | None:
    """Return the event of a location without a key if that is an offline CA's, or None."""
    is_provided = world.scope.provides and not world.history.read(key).get("is_offline")
    if is_provided or world.is_incident or not _is_offline_ca(world, key):
        return None
    return _skip_offline_ca(world, key)


def evaluate_unreadable(world: World, key: str, error: ErrorRow, services: key_services.Row | None) -> Event:
    """Return the event of a key that could not be inspected."""
    move = Move(key, Step.FIND)
    skipped = Event(move, stops=True)
    if _may_be_provided(world, key):
        refusal = checks.find_required_archive(world, key, None)
        return Event(move, error=refusal, stops=bool(refusal))

    # The search of an incident reports a stolen key itself.
    if world.is_incident and not (services and services["old_key_id"] in world.criteria.compromised):
        cause = f"{key} is left as it is: {error['message']}"
        messages.report(Message("key-skipped-in-incident", cause, remedies.read(error), place=key))
        return skipped
    if world.items.rotated[key]["usage"] == "certificate_signing" and error["class"] in absent_cas.KEY_ERRORS:
        if _is_offline_ca(world, key):
            return _skip_offline_ca(world, key)
        error = {**error, "message": f"{error['message']}. {absent_cas.OPTION_HINT}"}
    if absent_tokens.can_skip(world, key, error):
        cause = escape_controls(f"a key without a known reason for renewal is skipped: {error['message']}")
        messages.report(Message("absent-token-skipped", cause, remedies.read(error), place=key))
        return skipped
    return replace(skipped, error=error)


def _may_be_provided(world: World, key: str) -> bool:
    """Return whether ``regenerate`` may replace the key, or its token may be one that check mode has not created."""
    if not world.scope.provides or world.history.read(key).get("is_offline"):
        return False
    is_predicted = world.host.check_mode and not world.items.get_declaration(key).location.file
    return world.scope.regenerates or is_predicted


def _is_offline_ca(world: World, key: str) -> bool:
    return world.items.rotated[key]["usage"] == "certificate_signing" and world.host.is_offline(world.host.name, key)


def _skip_offline_ca(world: World, key: str) -> Event:
    """Stop the absent key of an offline CA. That is no failure, unless the key is named, banned or expired."""
    host = world.host
    world.forget(key)
    named = {*world.criteria.key_ids, *world.criteria.compromised}
    if world.params["only"] or not absent_cas.may_stay_absent(host.vault, host.name, key, named):
        error = KeyNotFound(f"{key} is absent. {absent_cas.NEEDED}, and repeat this command")
        return Event(Move(key, Step.FIND), error=error.build_row(), stops=True)
    host.show(escape_controls(f"{host.name}: {key} is skipped, because its CA is offline."))
    return Event(Move(key, Step.FIND), stops=True)
