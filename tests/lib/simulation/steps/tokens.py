# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts and the CA get tokens, which are lost, absent or given wrong PINs. The steps for all keys apply too."""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from dataclasses import replace

from simulation import faults, token_reader, tokens
from simulation.choices import Choices, NotApplicable
from simulation.faults import Fault
from simulation.hosts import SERVED_TOKEN_KEYS, TOKEN_CA_KEY, TOKEN_KEYS, TOKEN_TLS_KEY, Host
from simulation.ledger import Key
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import keys
from simulation.steps.registry import step

#: The most steps that one key's rotation takes on its token.
_MAX_TOKEN_STEPS = 12


def require_library() -> None:
    """Raise NotApplicable on a machine without SoftHSM2."""
    reason = tokens.explain_missing_library()
    if reason:
        raise NotApplicable(reason)


def choose_manner(choices: Choices, last_step: int) -> Manner:
    """Choose how a run goes. Among all its durable steps, a kill would rarely hit those on the token."""
    number = choices.maybe("token_kill", range(1, last_step + 1), 0.5)
    return Manner(Fault("token_kill", number)) if number else Manner.choose(choices)


def choose_host(simulation: Simulation, choices: Choices) -> Host:
    """Choose a host that has a token."""
    return choices.one("host", [host for host in simulation.world.hosts if host.token])


def list_token_keys(simulation: Simulation, host: Host) -> dict[str, Key]:
    """Return, by the name of its item, each declared key that is on a host's token."""
    present = {name: simulation.state.find_key(item["key"]) for name, item in host.list_present_items().items()}
    return {name: present[name] for name in TOKEN_KEYS if present.get(name)}


@step("tokens", weight=2)
def add_token_keys(simulation: Simulation, choices: Choices) -> None:
    """Declare a TLS key and a decryption key on a host's token, or one of them. The host may first get the token."""
    require_library()
    hosts = [host for host in simulation.world.hosts if not host.is_out_of_service]
    hosts = [host for host in hosts if not (host.token and host.token.is_shared)]
    host = choices.one("host", [host for host in hosts if not host.items.keys() >= set(SERVED_TOKEN_KEYS)])
    missing = [name for name in SERVED_TOKEN_KEYS if name not in host.items]
    only = choices.maybe("only", missing, 0.4)
    unwraps = host.token is None and choices.flag("unwrap", 0.3)
    manner = choose_manner(choices, last_step=4)

    simulation.world.office.add_wrapping_keys()
    if host.token is None:
        host.add_token()
        host.token.unwraps = unwraps
    for name in [only] if only else missing:
        host.add_item(name)
    simulation.run(Run("provision", limit=host.name), manner)


@step("tokens", weight=0.5)
def add_importing_token(simulation: Simulation, choices: Choices) -> None:
    """Give a host a token that cannot wrap, with a TLS key and a decryption key that passes through memory."""
    require_library()
    host = choices.one("host", [host for host in simulation.world.hosts if not (host.token or host.is_out_of_service)])
    manner = choose_manner(choices, last_step=4)

    host.add_token()
    host.token.disable_wrapping()
    for name in SERVED_TOKEN_KEYS:
        host.add_item(name)
    simulation.run(Run("provision", limit=host.name), manner)


@step("tokens", weight=1)
def add_ca_key(simulation: Simulation, choices: Choices) -> None:
    """Declare the key of another CA on a token."""
    host = choose_host(simulation, choices)
    if any(TOKEN_CA_KEY in other.items for other in simulation.world.hosts if other.token is host.token):
        raise NotApplicable("the token has a CA key")
    manner = choose_manner(choices, last_step=2)
    host.add_item(TOKEN_CA_KEY)
    simulation.run(Run("provision", limit=host.name), manner)


@step("tokens", weight=1)
def move_ca_to_token(simulation: Simulation, _choices: Choices) -> None:
    """Import the CA's key into a token on the CA's own host, and delete its file."""
    require_library()
    world = simulation.world
    if world.ca_token or world.is_post_quantum or world.authority.is_down:
        raise NotApplicable
    world.move_ca_to_token()


@step("tokens", weight=4)
def rotate_token_key(simulation: Simulation, choices: Choices) -> None:
    """Replace the key that has an item's label. If the run is killed, the operator often repeats it at once."""
    host = choose_host(simulation, choices)
    key = choices.one("item", list_token_keys(simulation, host))
    limit = None if host.token.is_shared and choices.flag("everywhere", 0.7) else host.name
    manner = choose_manner(choices, _MAX_TOKEN_STEPS)
    resumes = choices.flag("resume", 0.6)
    run = Run("rotate", {"keyops_rotate_key_ids": [key.key_id]}, limit)
    if simulation.run(run, manner).was_killed and resumes:
        simulation.run(run)


@step("tokens", weight=2)
def lose_token(simulation: Simulation, choices: Choices) -> None:
    """Replace a broken token with an empty one, or delete one of its keys. Provision, and perhaps recover."""
    host = choose_host(simulation, choices)
    only = choices.maybe("only", SERVED_TOKEN_KEYS, 0.3)
    recovery = choose_manner(choices, last_step=6) if choices.flag("recover", 0.7) else None

    _record_losses(simulation, host, [only] if only else TOKEN_KEYS)
    if only:
        host.token.delete(only)
    else:
        host.token.replace()
    simulation.run(Run("provision", limit=host.name))
    _replace_tls_key(simulation, host)
    _recover(simulation, host, recovery)


def _replace_tls_key(simulation: Simulation, host: Host) -> None:
    """Provision once with ``lost: replace`` for a TLS key that only this host had on its token."""
    item = host.list_present_items().get(TOKEN_TLS_KEY)
    if item is None or "lost" in item or host.token.is_shared or host.has_key(item["key"]):
        return
    item["lost"] = "replace"
    simulation.run(Run("provision", limit=host.name))
    del item["lost"]


@step("tokens", weight=2)
def replace_token(simulation: Simulation, choices: Choices) -> None:
    """Replace a broken token with a new device, which ``keyops_tokens`` initializes. Perhaps recover its key."""
    host = choose_host(simulation, choices)
    if host.is_out_of_service or not host.list_present_items():
        raise NotApplicable("the host is not provisioned")
    manner = choose_manner(choices, last_step=4)
    recovery = Manner() if choices.flag("recover", 0.7) else None

    _record_losses(simulation, host, TOKEN_KEYS)
    host.token.remove()
    run = _declare_token(simulation, host)
    expires = f"{simulation.world.clock.now() + datetime.timedelta(days=2):%Y-%m-%d}"
    acceptance = {"id": "missing-used-token", "reason": "it is broken", "expires": expires}
    sharers = [other for other in simulation.world.hosts if other.token is host.token]
    accepted = [{**acceptance, "host": other.name, "place": other.locate().partition("?")[0]} for other in sharers]
    accepted += simulation.world.variables.get("keyops_audit_accepted", ())
    for other in simulation.world.hosts:  # an extra variable hides the hosts' own lists
        accepted += other.list_acceptances(simulation.world.clock.now())
    run = replace(run, variables={"keyops_audit_accepted": accepted})
    simulation.run(run, manner)
    if manner.fault:
        simulation.run(run)
    if not token_reader.has_user_pin(host.token.store):  # the run has not got that far
        host.token.replace()
    _replace_tls_key(simulation, host)
    _recover(simulation, host, recovery)


@step("tokens", weight=1.5)
def unmount_token(simulation: Simulation, choices: Choices) -> None:
    """Provision with ``keyops_tokens`` while a token's store is not mounted, and again after it is back."""
    host = choose_host(simulation, choices)
    provisions_again = choices.flag("again", 0.7)

    earlier_losses = dict(simulation.ledger.lost_token_keys)
    _record_losses(simulation, host, TOKEN_KEYS)
    run = _declare_token(simulation, host)
    with host.token.unmount():
        simulation.run(run)
    simulation.ledger.lost_token_keys = earlier_losses
    if provisions_again:
        simulation.run(run)


def _declare_token(simulation: Simulation, host: Host) -> Run:
    """Put a host's token into ``keyops_tokens`` of all who have it, and return the run that provisions them."""
    for other in simulation.world.hosts:
        if other.token is host.token:
            other.declare_token()
    return Run("provision", limit=None if host.token.is_shared else host.name)


def _record_losses(simulation: Simulation, host: Host, labels: Iterable[str]) -> None:
    for label in labels:
        key = simulation.state.find_key(host.locate(label))
        if key:
            simulation.ledger.lost_token_keys[host.token, label] = key


def _recover(simulation: Simulation, host: Host, manner: Manner | None) -> None:
    if manner and simulation.lacks_decryption_key(host):
        keys.restore_lost_keys(simulation, host, manner)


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
    host = choose_host(simulation, choices)
    if not any(simulation.state.find_key(host.items[name]["key"]) for name in TOKEN_KEYS if name in host.items):
        raise NotApplicable("the token has no declared key")
    manner = Manner.choose(choices)
    was_declared = "keyops_tokens" in host.variables
    host.declare_token(reinitialize=True, destroy_objects=token_reader.read_serial(host.token.store))
    simulation.run(Run("provision", limit=host.name), manner)
    del host.variables["keyops_tokens"]
    if was_declared:
        host.declare_token()
