# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe a simulation in words that are the same in every run of one history."""

from __future__ import annotations

import re

from simulation import pki
from simulation.checks import serving
from simulation.runner import Simulation

#: IDs, and the time in the name of an earlier audit's file.
_VARYING = re.compile(r"[0-9a-f]{8,}|\d{4}-\d\d-\d\dT\d{6}Z")


def make_readable(simulation: Simulation, text: str) -> str:
    """Return a text with the keys' names instead of their IDs, and with paths relative to the world's directory."""
    text = text.replace(f"{simulation.world.directory}/", "")
    for key in simulation.ledger.keys.values():
        text = text.replace(key.key_id, f"<{key.name}>").replace(key.key_id[:16], f"<{key.name}>")
    return text


def describe_world(simulation: Simulation) -> list[str]:
    """Return a line for each file, key, vault object, served key and revoked certificate."""
    state = simulation.state
    lines = [f"file {path}" for path in state.files]
    lines += [f"{copy.key.name} is in {copy.path}" for copy in state.copies]
    lines += [f"object {name}" for name in state.vault.objects]
    for key in simulation.ledger.keys.values():
        lines += [f"a certificate of {key.name} is revoked" for _serial in state.revoked.intersection(key.certificates)]
    for host in simulation.world.hosts:
        for name, service in host.list_services().items():
            lines.append(f"{name} on {host.name} is {service.state} after {service.loads} loads")
        for name in serving.list_serving_keys(host):
            key_id = pki.compute_key_id(serving.read_served_chain(host, name)[0].public_key())
            lines.append(f"{name} on {host.name} presents {key_id}")
    return sorted(_VARYING.sub("*", make_readable(simulation, line)) for line in lines)
