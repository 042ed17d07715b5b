# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Everything that can happen in a history. Importing a file registers its steps."""

from __future__ import annotations

from simulation.steps import (
    agents,
    application,
    backups,
    cas,
    clocks,
    devices,
    disks,
    employees,
    escrow,
    events,
    identities,
    incidents,
    inventory,
    keys,
    mesh,
    passphrases,
    policy,
    post_quantum,
    repairs,
    retention,
    roles,
    routine,
    shared_hsm,
    sharing,
    staff,
    task_issuer,
    token_backups,
    token_options,
    tokens,
)
from simulation.steps.registry import STEPS

__all__ = [
    "STEPS",
    "agents",
    "application",
    "backups",
    "cas",
    "clocks",
    "devices",
    "disks",
    "employees",
    "escrow",
    "events",
    "identities",
    "incidents",
    "inventory",
    "keys",
    "mesh",
    "passphrases",
    "policy",
    "post_quantum",
    "repairs",
    "retention",
    "roles",
    "routine",
    "shared_hsm",
    "sharing",
    "staff",
    "task_issuer",
    "token_backups",
    "token_options",
    "tokens",
]
