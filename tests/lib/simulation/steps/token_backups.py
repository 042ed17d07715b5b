# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A token is restored from its vendor's backup, which is older than the last rotation."""

from __future__ import annotations

import shutil

from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.hosts import SERVED_TOKEN_KEYS
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import tokens
from simulation.steps.registry import step


@step("tokens", weight=1.5)
def restore_token_backup(simulation: Simulation, choices: Choices) -> None:
    """Back up a token, rotate one of its keys, and restore the backup. The next run must not certify the former key."""
    host = tokens.choose_host(simulation, choices)
    keys = tokens.list_token_keys(simulation, host)
    name = choices.one("item", [name for name in keys if name in SERVED_TOKEN_KEYS])
    playbook = choices.one("then", ["rotate", "provision"])
    is_previewed = choices.flag("preview", 0.3)
    item = host.items[name]
    former = keys[name]
    has_successor = host.has_key(host.locate(f"{name}.next"))
    if has_successor or "lost" in item or former.key_id in simulation.ledger.told.stolen:
        raise NotApplicable("the former key would be replaced or accepted anyway")

    store = host.token.store
    backup = shutil.copytree(store, store.with_name("backup"))
    limit = None if host.token.is_shared else host.name
    variables = {"keyops_rotate_key_ids": [former.key_id]}
    rotated = simulation.run(Run("rotate", variables, limit))
    current = simulation.state.find_key(item["key"])
    if not rotated.succeeded or current is former:
        shutil.rmtree(backup)
        return
    shutil.rmtree(store)
    backup.rename(store)

    serials = set(former.certificates)
    outcome = simulation.run(Run(playbook, limit=limit), Manner(is_previewed=is_previewed))
    require(set(former.certificates) == serials, "token: former key certified", f"{former.name} on {host.name}")
    require(not outcome.succeeded, "token: false success", f"{current.name} is lost on {host.name}")
