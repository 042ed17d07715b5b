# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install the certificate that the operator has saved at ``*.next`` for a key with ``reuse_key`` and no issuer.

It is validated like a successor's (successor_certificates.py). Its file is removed only once the services have it, so
that a later run can try it again after a rollback.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.formats import canonical, times
from ....module_utils._protocol.applied_keys import INSTALL_SUPPLIED, REMOVE_SUPPLIED, SuppliedRequest
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_rotation import KeyItem
from ....module_utils._protocol.step import AnyStep
from ..._ansible.host_reply import explain_malformed_reply
from ..._ansible.outcomes import Outcome
from ..._state.ledger.entries import ca_chains, key_notes
from ..rotation.planned_keys import PlannedKey
from . import passes, switches
from .details import Details
from .history import Event, Move, Step
from .world import World


def install(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Take the step INSTALL, and add the certificates to the keys' archive records."""
    algorithms = {}
    for move in moves:
        planned = world.planned[move.key]
        verdict = planned.row["supplied"]
        messages.report(*verdict.advice)
        if world.host.check_mode:
            yield Event(move, changed=True, details=Details(is_certified=True, outcome="renewed"))
            continue
        _note_certificate(world, verdict.der, verdict.delivered_chain)  # first, so that a compromise finds it
        world.attach([other.key for other in moves])
        if error := _run_step(world, planned, INSTALL_SUPPLIED):
            yield Event(move, error=error, stops=True)
            continue
        algorithms[move.key] = planned.row["algorithm"]
        details = Details(is_certified=True, outcome="renewed")
        yield Event(move, changed=True, needs_serving=move.key in world.items.served, details=details)
    yield from switches.record_certificates(world, world.items.list_archive_items(algorithms))


def remove(world: World, planned: PlannedKey) -> Event:
    """Remove the file of a supplied certificate that is installed."""
    world.attach([])
    error = None if world.host.check_mode else _run_step(world, planned, REMOVE_SUPPLIED)
    return Event(Move(planned.key, Step.RETIRE), changed=not error, error=error, stops=bool(error))


def _note_certificate(world: World, der: bytes, chain: tuple[bytes, ...]) -> None:
    certificate = key_notes.parse_certificate(world.host.name, der)
    if world.host.vault is not None and certificate is not None:
        key_notes.add_certificates(world.host.vault, [certificate])
        ca_chains.add(world.host.vault, world.host.name, [[der, *chain]])


def _run_step(world: World, key: PlannedKey, step: AnyStep) -> ErrorRow | None:
    """Run a step for one key's supplied certificate, and return its error."""
    now = times.format_time(times.now())
    request = SuppliedRequest(key_id=str(key.row["key_id"]), digest=key.row["supplied"].digest, now=now)

    def work(items: Sequence[KeyItem]) -> Outcome[Any]:
        return Outcome.of_reply(world.connection.call(step, request, keys=list(items)))

    world.watch([key.key])
    outcome, errors = passes.run_isolated(Outcome, world.list_items([key.key]), work)
    for row in outcome.rows:
        with explain_malformed_reply("its certificates"):
            canonical.check_fields(row, {"path": str, "replaced": str, "error": object}, "a row")
            if row["error"]:
                steps = {"remedies": list} if isinstance(row["error"], dict) and "remedies" in row["error"] else {}
                canonical.check_fields(row["error"], {"class": str, "message": str, **steps}, "an error")
                errors[key.key] = row["error"]
    return errors.get(key.key)
