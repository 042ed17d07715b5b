# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report each step that an incident still lacks (_state/ledger/unfinished_incidents.py), on any host of the vault."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from ..._ansible.hsm_keys import ReadSharedKeys
from ..._state.ledger.obligations import Obligation
from ..._state.vault.contract import Vault
from ..status import incident_steps
from .finding_kinds import INCIDENT_UNFINISHED
from .fleet_facts import Finding, ObservedVault


def add(
    vault: Vault,
    observed: ObservedVault,
    hosts: Collection[str],
    inventory: Sequence[str],
    read_shared_keys: ReadSharedKeys,
) -> ObservedVault:
    """Return the facts about the vault with the open steps and their findings. ``hosts`` are the inventory's."""
    steps = incident_steps.find(vault, observed.survey, hosts, read_shared_keys)

    findings = [build_finding(step, hosts, inventory) for step in steps]
    return replace(observed, open_steps=tuple(steps), findings=(*observed.findings, *findings))


def build_finding(step: Obligation, hosts: Collection[str], inventory: Sequence[str]) -> Finding:
    """Return the finding for an open step. ``hosts`` are the inventory's."""
    remedy, command = incident_steps.advise([step], hosts, inventory)
    identifier = step.certificate.digest if step.certificate else step.request or step.location
    return Finding(
        INCIDENT_UNFINISHED,
        key_id=step.key_id,
        detail=f"unfinished: {incident_steps.describe(step)}",
        subject=" ".join((step.kind.value, step.host, step.person, identifier)),
        remedy=remedy + f". The command is: {command}",
    )
