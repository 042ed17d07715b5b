# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A quantum computer and the whole vault do not yield an ML-KEM key."""

from __future__ import annotations

from collections.abc import Iterator

from simulation import pki
from simulation.checks.transition import Transition, require


def check_no_quorum_without_the_layer(step: Transition) -> Iterator[str]:
    """Require that the classical keys of all agents, past and present, together open no ML-KEM key."""
    vault = step.after.vault
    agents = step.world.office.agents.values()
    for key in step.ledger.keys.values():
        if pki.is_kem(key.private_key) and vault.is_archived(key.key_id):
            is_exposed = vault.can_open_without_layers(key.key_id, agents)
            require(not is_exposed, "2: post-quantum layer", f"a quorum of the shares of {key.name} lacks the layer")
            yield "2: an ML-KEM key has no quorum of shares without the layer"
