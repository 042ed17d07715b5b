# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts and the CA get tokens, which are lost, absent or given wrong PINs. The steps for all keys apply too."""

from __future__ import annotations

from simulation import faults, token_reader, tokens
from simulation.choices import Choices, NotApplicable
from simulation.faults import Fault
from simulation.hosts import TOKEN_DECRYPTION_KEY, TOKEN_KEYS, TOKEN_TLS_KEY, Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import keys
from simulation.steps.registry import step

#: The most steps that one key's rotation takes on its token.
_MAX_TOKEN_STEPS = 10


def _require_library() -> None:
    reason = tokens.explain_missing_library()
    if reason:
        raise NotApplicable(reason)


def _choose_manner(choices: Choices, last_step: int) -> Manner:
    """Choose how a run goes. Among all its durable steps, a kill would rarely hit those on the token."""
    number = choices.maybe("token_kill", range(1, last_step + 1), 0.5)
    return Manner(Fault("token_kill", number)) if number else Manner.choose(choices)


def _choose_host(simulation: Simulation, choices: Choices) -> Host:
    return choices.one("host", [host for host in simulation.world.hosts if host.token])


@step("tokens", weight=2)
def add_token_keys(simulation: Simulation, choices: Choices) -> None:
    """Declare a TLS key and a decryption key on a host's token, or one of them. The host may first get the token."""
    _require_library()
    hosts = [host for host in simulation.world.hosts if not host.is_out_of_service]
    host = choices.one("host", [host for host in hosts if not host.items.keys() >= set(TOKEN_KEYS)])
    missing = [name for name in TOKEN_KEYS if name not in host.items]
    only = choices.maybe("only", missing, 0.4)
    manner = _choose_manner(choices, last_step=4)

    simulation.world.office.add_wrapping_keys()
    if host.token is None:
        host.add_token()
    for name in [only] if only else missing:
        host.add_item(name)
    simulation.run(Run("provision", limit=host.name), manner)


@step("tokens", weight=1)
def move_ca_to_token(simulation: Simulation, _choices: Choices) -> None:
    """Import the CA's key into a token on the CA's own host, and delete its file."""
    _require_library()
    world = simulation.world
    if world.ca_token or world.is_post_quantum or world.authority.is_down:
        raise NotApplicable
    world.move_ca_to_token()


@step("tokens", weight=4)
def rotate_token_key(simulation: Simulation, choices: Choices) -> None:
    """Replace the key that has an item's label. If the run is killed, the operator often repeats it at once."""
    host = _choose_host(simulation, choices)
    present = {name: simulation.state.find_key(item["key"]) for name, item in host.list_present_items().items()}
    key = choices.one("item", {name: present[name] for name in TOKEN_KEYS if present.get(name)})
    manner = _choose_manner(choices, _MAX_TOKEN_STEPS)
    resumes = choices.flag("resume", 0.6)
    run = Run("rotate", {"keyops_rotate_key_ids": [key.key_id]}, host.name)
    if simulation.run(run, manner).was_killed and resumes:
        simulation.run(run)


@step("tokens", weight=2)
def lose_token(simulation: Simulation, choices: Choices) -> None:
    """Replace a broken token with an empty one, or delete one of its keys. Provision, and perhaps recover."""
    host = _choose_host(simulation, choices)
    only = choices.maybe("only", TOKEN_KEYS, 0.3)
    recovery = _choose_manner(choices, last_step=6) if choices.flag("recover", 0.7) else None

    if only != TOKEN_TLS_KEY:
        lost = simulation.state.find_key(host.token.locate(TOKEN_DECRYPTION_KEY))
        simulation.ledger.lost_token_keys[host] = lost or simulation.ledger.lost_token_keys.get(host)
    if only:
        host.token.delete(only)
    else:
        host.token.replace()
    simulation.run(Run("provision", limit=host.name))
    if recovery and simulation.lacks_decryption_key(host):
        keys.restore_lost_keys(simulation, host, recovery)


@step("tokens", weight=2.5)
def run_without_tokens(simulation: Simulation, choices: Choices) -> None:
    """Run a playbook while all tokens are absent, or while the inventory has wrong PINs for them."""
    world = simulation.world
    if not world.list_tokens():
        raise NotApplicable("there is no token")
    fault = Fault("token", choices.one("fault", faults.TOKEN_FAULTS))
    everything = {"keyops_rotate_before": f"{world.clock.now():%Y-%m-%dT%H:%M:%SZ}"}
    runs = {name: Run(name) for name in ("provision", "rotate", "archive", "audit")}
    run = choices.one("run", {**runs, "rotate_all": Run("rotate", everything), **simulation.unfinished})
    simulation.run(run, Manner(fault))


@step("tokens", weight=1)
def forget_reinitialize(simulation: Simulation, choices: Choices) -> None:
    """Leave the options that erase a token in ``keyops_tokens``, although it has declared keys, and provision."""
    host = _choose_host(simulation, choices)
    if not any(simulation.state.find_key(host.items[name]["key"]) for name in TOKEN_KEYS if name in host.items):
        raise NotApplicable("the token has no declared key")
    manner = Manner.choose(choices)
    entry = {"uri": host.token.locate(), "pin": token_reader.PIN, "so_pin": tokens.SO_PIN}
    entry.update(reinitialize=True, destroy_objects=token_reader.read_serial(host.token.store))
    host.variables["keyops_tokens"] = [entry]
    simulation.run(Run("provision", limit=host.name), manner)
    del host.variables["keyops_tokens"]
