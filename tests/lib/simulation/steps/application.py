# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An application writes and prunes the keys that an item's ``match`` declares, and a pruned one is recovered."""

from __future__ import annotations

from pathlib import Path

from simulation import pki
from simulation.application import APPLICATION_HOST
from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import agents
from simulation.steps.registry import step

SUBJECT = "application"
#: The order in which a random history takes these steps.
SEQUENCE = ("write_match", "write_match", "write_match", "prune_match", "recover_pruned_match")
_ARCHIVE = Run("archive", limit=APPLICATION_HOST)


@step(SUBJECT, weight=0)
def write_match(simulation: Simulation, choices: Choices) -> None:
    """Let the application write a key, and run ``archive``. The first key also installs the application.

    After that run, the operator removes a signing key, and the application completes a half-written file.
    """
    flaw = choices.maybe("flaw", ["signs", "half_written"], 0.3)
    manner = _choose_manner(choices)
    world = simulation.world
    application = world.application or world.add_application()
    path = application.take_next_path()
    certificate_path = path.with_suffix(".crt")
    key = simulation.ledger.add_key(pki.generate_key())
    key.has_messages = flaw != "signs"

    pki.write_key(path, key.private_key)
    if flaw == "signs":
        certificate = world.authority.issue("app.example.com", key.private_key.public_key(), signs=True)
        certificate_path.write_bytes(certificate)
    elif flaw == "half_written":
        path.write_bytes(path.read_bytes()[:90])

    simulation.run(_ARCHIVE, manner)

    if flaw == "signs":
        path.unlink()
        certificate_path.unlink()
    elif flaw == "half_written":
        pki.write_key(path, key.private_key)


@step(SUBJECT, weight=0)
def prune_match(simulation: Simulation, choices: Choices) -> None:
    """Let the application delete its oldest key, whether or not that is archived, and run ``archive``."""
    present = [path for path in _list_written(simulation) if path.exists()]
    if len(present) < 2:
        raise NotApplicable("the application keeps its only key")
    manner = _choose_manner(choices)
    present[0].unlink()
    simulation.run(_ARCHIVE, manner)


@step(SUBJECT, weight=0)
def recover_pruned_match(simulation: Simulation, choices: Choices) -> None:
    """Request a pruned key by its path, collect the approvals, and recover it there."""
    records = simulation.state.vault.records
    archived = {records[key.key_id][0]["place"]: key for key in simulation.list_archived_keys()}
    pruned = [path for path in _list_written(simulation) if str(path) in archived and not path.exists()]
    path = str(choices.one("file", pruned))

    variables = {"keyops_host": APPLICATION_HOST, "keyops_reason": f"an old document at {simulation.world.clock.now()}"}
    if not simulation.run(Run("request", {**variables, "keyops_request_places": path})).succeeded:
        return
    variables["keyops_request_id"] = simulation.read_last_id("request_id")
    agents.exchange_letters(simulation, rounds=1)
    if simulation.run(Run("recover", variables)).succeeded:
        key = archived[path]
        require(simulation.state.find_key(path) is key, "match: recovery", f"{key.name} is not in {path}")
        simulation.counts["match: a pruned key is recovered by its path"] += 1


def _list_written(simulation: Simulation) -> list[Path]:
    application = simulation.world.application
    return application.written if application else []


def _choose_manner(choices: Choices) -> Manner:
    """Choose any manner but a typing error, whose checks know only items for single keys."""
    manner = Manner.choose(choices)
    if manner.fault and manner.fault.kind == "typo":
        raise NotApplicable("the application's archive is not mistyped")
    return manner
