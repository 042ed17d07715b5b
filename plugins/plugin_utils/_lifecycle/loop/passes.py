# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the operations for a step, and turn their outcomes into events."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any

from ....module_utils._base.errors import MissingLibrary
from ....module_utils._protocol import csr, key_archive, key_certificate, private_key
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.step import AnyStep
from ..._ansible.host_reply import HostFailed
from ..._ansible.outcomes import Outcome
from ..operations import isolation
from ..provisioning import first_pass
from ..provisioning.first_pass import Provisioned, Provisioning
from ..provisioning.pass_results import PassOutcome
from ..rotation import rotation_diffs
from .details import Details
from .history import HOST, Event, Move, Step
from .world import World


def run(world: World, keys: Sequence[str], job: Provisioning, expects_changes: bool) -> Provisioned:
    """Run the provisioning pass. Its last call also inspects these keys, unless that call is usually not made."""
    after: Collection[AnyStep] = [*csr.STEPS, *key_certificate.STEPS, key_archive.RECEIPT]
    if expects_changes and not job.items["csr"]:
        after = key_archive.STEPS if job.items["key_archive"] else private_key.STEPS
    world.attach(keys, after)
    try:
        return first_pass.provision(job)
    finally:
        world.connection.forget_foreseen()


def list_errors(outcome: PassOutcome, locations: Iterable[str]) -> dict[str, ErrorRow]:
    """Return the errors of a pass by location. A library that the pass lacks fails only the keys at ``locations``."""
    failure = outcome.fatal.failure if outcome.fatal else None
    if failure and failure.is_any_of(MissingLibrary):
        return {**dict.fromkeys(locations, failure.build_row()), **outcome.errors}
    return outcome.errors


def require_host(outcome: PassOutcome) -> None:
    """Raise HostFailed if the host or the vault has stopped a pass."""
    fatal = outcome.fatal
    if fatal and not (fatal.failure and fatal.failure.is_any_of(MissingLibrary)):
        raise HostFailed(fatal.build_result())


def run_isolated[ItemT: Mapping[str, Any], OutcomeT: Outcome[Any]](
    kind: type[OutcomeT], items: Sequence[ItemT], work: Callable[[Sequence[ItemT]], OutcomeT]
) -> tuple[OutcomeT, dict[str, ErrorRow]]:
    """Return an operation's outcome, and its errors by location. Raise HostFailed for a failure that is no key's."""
    isolated = isolation.run_isolated(kind, items, work)
    failure = isolated.outcome.failure
    if not isolated.is_fatal:
        return isolated.outcome, isolated.errors
    if failure and failure.is_any_of(MissingLibrary):
        return isolated.outcome, {item["key"]: isolated.errors.get(item["key"], failure.build_row()) for item in items}
    raise HostFailed(isolated.outcome.build_result())


def note_changes(step: Step, outcomes: Sequence[Outcome[Any]], details: Details | None = None) -> Event:
    """Return the event for what operations report about all their keys together."""
    diff = [entry for outcome in outcomes for entry in rotation_diffs.omit_successor_files(outcome.diff)]
    changed = any(outcome.changed for outcome in outcomes)
    return Event(Move(HOST, step, subject="operations"), changed=changed, diff=diff, details=details or Details())
