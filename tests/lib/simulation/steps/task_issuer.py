# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fleet reaches its CA only through task files of the operators, as it would a company's CA."""

from __future__ import annotations

import json

from simulation.choices import Choices, NotApplicable
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory
from simulation.steps.registry import step
from simulation.world import World


@step("incidents", weight=1)
def steal_key_behind_tasks(simulation: Simulation, choices: Choices) -> None:
    """Provision a new host with the issuer ``tasks``, report its key as stolen, and return to the usual issuer."""
    world = simulation.world
    if not world.is_ca_on_controller or world.authority.is_down or len(world.hosts) >= inventory.MAX_HOSTS:
        raise NotApplicable("the CA is not ready on the controller, or there are enough hosts")
    revokes_first = choices.flag("revoke_first", 0.3)
    manner = Manner.choose(choices)

    host = world.add_host("www")
    world.variables["keyops_issuer"] = write_task_files(world)
    if simulation.run(Run("provision", limit=host.name)).succeeded:
        key = simulation.state.find_key(host.items["www"]["key"])
        variables = {"keyops_compromised_keys": [key.key_id], "keyops_reason": f"{key.name} is in a public backup"}
        simulation.unfinished[key.name] = Run("compromise", {**variables, "keyops_revoke_first": revokes_first})
        simulation.run(simulation.unfinished[key.name], manner)
    del world.variables["keyops_issuer"]


def write_task_files(world: World) -> dict:
    """Write the files that certify and revoke with the fleet's CA, and return the issuer that names them."""
    ca = {"key": str(world.authority.key_path), "certificate": str(world.authority.certificate_path)}
    ca["vault"] = "{{ keyops_vault }}"
    csr = "{{ lookup('ansible.builtin.file', keyops_to_certify.request) }}"
    sign = {"keyops.lifecycle.signed_certificates": {**ca, "days": 90, "requests": [csr]}, "register": "signed"}
    answer = {"dest": "{{ keyops_to_certify.certificate }}", "content": "{{ signed.results[0].issued }}"}
    revocation = {
        **ca,
        "certificates": ["{{ keyops_to_revoke.certificate }}"],
        "reason": "{{ keyops_to_revoke.reason }}",
    }
    files = {
        "certify": [{**sign, "delegate_to": "localhost"}, {"ansible.builtin.copy": answer}],
        "revoke": [{"keyops.lifecycle.revoked_certificates": revocation}],
    }
    for name, tasks in files.items():
        (world.directory / f"{name}.yml").write_text(json.dumps(tasks))
    return {"tasks": {name: str(world.directory / f"{name}.yml") for name in files}}
