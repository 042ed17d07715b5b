# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fleet reaches its CA only through task files of the operators, as it would a company's CA."""

from __future__ import annotations

import json
from pathlib import Path

from simulation import pki
from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.player.runs import Run
from simulation.remedies import registry as remedies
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


@step("hosts", weight=1)
def await_approval(simulation: Simulation, choices: Choices) -> None:
    """Provision a new host and rotate its key while the CA queues requests. It may deny the first one."""
    world = simulation.world
    if not world.is_ca_on_controller or world.authority.is_down or len(world.hosts) >= inventory.MAX_HOSTS:
        raise NotApplicable("the CA is not ready on the controller, or there are enough hosts")
    is_denied = choices.flag("denied", 0.3)

    host = world.add_host("www")
    world.variables["keyops_issuer"] = write_task_files(world)
    if _run_until_approved(simulation, Run("provision", limit=host.name), is_denied):
        key = simulation.state.find_key(host.items["www"]["key"])
        _run_until_approved(simulation, Run("rotate", {"keyops_rotate_key_ids": [key.key_id]}, host.name), False)
    del world.variables["keyops_issuer"]


@step("hosts", weight=1)
def declare_untrusted_issuer(simulation: Simulation, choices: Choices) -> None:
    """Provision a new host that trusts the fleet's root, give its item an issuer outside that, and correct the item."""
    world = simulation.world
    if not world.is_ca_on_controller or world.authority.is_down or len(world.hosts) >= inventory.MAX_HOSTS:
        raise NotApplicable("the CA is not ready on the controller, or there are enough hosts")
    reuses_key = choices.flag("reuse_key", 0.5)

    host = world.add_host("www")
    item = host.items["www"]
    item["reuse_key"] = reuses_key
    if not simulation.run(Run("provision", limit=host.name)).succeeded:
        return
    paths = [Path(item["key"]), Path(item["certificate"])]
    pair = [path.read_bytes() for path in paths]

    host.variables["keyops_trusted_roots"] = [world.authority.root.public_bytes(pki.PEM).decode()]
    item["issuer"] = "self_signed"
    outcome = simulation.run(Run("rotate", limit=host.name))
    if "certificate-outside-trusted-roots" in outcome.message or outcome.succeeded:
        is_kept = pair == [path.read_bytes() for path in paths]
        require(is_kept and not outcome.succeeded, "replacement: less usable", outcome.message)
    del item["issuer"]
    simulation.run(Run("rotate", limit=host.name))
    del host.variables["keyops_trusted_roots"]


def _run_until_approved(simulation: Simulation, run: Run, is_denied: bool) -> bool:
    """Run a playbook while its request waits, after a denial if so chosen, and after the approval."""
    variables = simulation.world.variables
    variables["ca_answer"] = "pending first"
    if "request first" not in simulation.run(run).screen:
        del variables["ca_answer"]
        return False  # something else has kept the run from the CA

    variables["ca_answer"] = "pending second"
    require("request first" in simulation.run(run).screen, "approval: submitted twice", str(run))
    if is_denied:
        variables["ca_answer"] = "denied no ticket"
        simulation.run(run)
        variables["ca_answer"] = "pending third"
        outcome = simulation.run(run)
        require("no ticket" in outcome.message, "approval: denial forgotten", outcome.message)
        remedies.follow(simulation, run, outcome)
    del variables["ca_answer"]
    is_issued = simulation.run(run).succeeded
    simulation.counts[f"approval: {run.playbook} ends after it"] += is_issued
    return is_issued


def write_task_files(world: World, crl_url: str | None = None) -> dict:
    """Write the files that certify and revoke with the fleet's CA, and return the issuer that names them.

    If the variable ``ca_answer`` is set, the CA leaves that line instead of a certificate. A request that is
    still pending keeps its reference.
    """
    ca = {"key": str(world.authority.key_path), "certificate": str(world.authority.certificate_path)}
    ca["vault"] = "{{ keyops_vault }}"
    csr = "{{ lookup('ansible.builtin.file', keyops_to_certify.request) }}"
    urls = {"crl_url": crl_url} if crl_url else {}
    signing = {**ca, **urls, "days": 90, "requests": [csr], "policy": None}  # the fleet's policy is not this CA's
    sign = {"keyops.lifecycle.signed_certificates": signing, "register": "signed"}
    answer = {"dest": "{{ keyops_to_certify.certificate }}", "content": "{{ signed.results[0].issued }}"}
    is_still_pending = "keyops_to_certify.reference and ca_answer.startswith('pending')"
    line = "{{ 'pending ' ~ keyops_to_certify.reference if " + is_still_pending + " else ca_answer }}"
    revocation = {
        **ca,
        "certificates": ["{{ keyops_to_revoke.certificate }}"],
        "reason": "{{ keyops_to_revoke.reason }}",
    }
    files = {
        "certify": [
            {**sign, "delegate_to": "localhost", "when": "ca_answer is not defined"},
            {"ansible.builtin.copy": answer, "when": "ca_answer is not defined"},
            {
                "ansible.builtin.copy": {**answer, "content": line},
                "when": "ca_answer is defined",
                "changed_when": False,
            },
        ],
        "revoke": [{"keyops.lifecycle.revoked_certificates": revocation}],
    }
    for name, tasks in files.items():
        (world.directory / f"{name}.yml").write_text(json.dumps(tasks))
    return {"tasks": {name: str(world.directory / f"{name}.yml") for name in files}}
