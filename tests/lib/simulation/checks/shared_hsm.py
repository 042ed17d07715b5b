# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The promises to hosts that declare the same key with ``shared_hsm``. The token's own files decide what is on it."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography import x509

from simulation import pki
from simulation.checks import tokens
from simulation.checks.transition import Transition, require
from simulation.hosts import TOKEN_CA_KEY, TOKEN_TLS_KEY, Host
from simulation.ledger import State


def _list_known_sharers(step: Transition) -> Iterator[tuple[Host, str, str]]:
    """Yield the host, item name and key ID of each shared key in use of which the product was told by that host."""
    for host, name, item in tokens.list_token_items(step.world.hosts):
        if not host.token.is_shared or host.is_out_of_service or item.get("state") == "absent":
            continue
        key = step.before.find_key(item["key"])
        is_known = (host.name, name) in step.ledger.told.token_keys
        if key and is_known and not step.after.vault.has(f"freezes/ban/{key.key_id}"):
            yield host, name, key.key_id


def _read_key_id(state: State, path: str | None) -> str | None:
    """Return the ID of the key of the first certificate in a file, if there is one."""
    content = state.files.get(path)
    return pki.compute_key_id(x509.load_pem_x509_certificate(content).public_key()) if content else None


def check_no_sharer_loses_its_key(step: Transition) -> Iterator[str]:
    """Require that a key stays on the token while a sharer's service presents it, and that its label has a key."""
    if step.run.playbook == "compromise":
        return
    for host, name, _key_id in _list_known_sharers(step):
        subject = f"{name} on {host.name}"
        require(tokens.list_keys_in_use(step.after, host, name), "shared HSM: key is gone", subject)
        served = _read_key_id(step.after, str(host.manager.get_served_path(name)))
        before, after = (_list_key_ids(state, host) for state in (step.before, step.after))
        if served in before and not step.after.vault.has(f"freezes/ban/{served}"):
            is_replaced = _is_switched_for(step, host, name) or _is_being_regenerated(step, host, name)
            require(served in after or is_replaced, "shared HSM: served key is gone", subject)
            if before - after or step.run.playbook == "retire_host":
                yield f"shared HSM: a sharer keeps its key during {step.run.playbook}"


def _is_switched_for(step: Transition, host: Host, name: str) -> bool:
    """Return whether a rotation has switched a signing key to one for which the host has a certificate.

    SoftHSM cannot relabel the old key, so the switch destroys it before the services are notified (tokens.md).
    """
    if not step.run.includes("rotate") or name != TOKEN_TLS_KEY:
        return False
    path = host.items[name]["certificate"]
    certified = {_read_key_id(step.after, path), _read_key_id(step.after, f"{path}.next")}
    return step.after.find_key(host.locate(name)).key_id in certified


def _is_being_regenerated(step: Transition, host: Host, name: str) -> bool:
    """Return whether a key's only user has asked to overwrite it, and the run has ended before its service reloaded."""
    if step.run.playbook != "provision" or step.outcome.succeeded or host not in step.list_hosts():
        return False
    is_requested = host.items[name].get("regenerate") == "partial_idempotence"
    return is_requested and step.world.list_sharers(host, name) == [host]


def _list_key_ids(state: State, host: Host) -> set[str]:
    return {found.key_id for found in state.token_objects.get(host, ()) if found.private_key}


def check_declared_label_keeps_its_history(step: Transition) -> Iterator[str]:
    """Require that a host which leaves destroys no generation of a label that another declares, unless it is banned.

    That holds even if the other host was never provisioned, or has joined after a rotation. ``apply`` may also rotate
    the key for the hosts that stay.
    """
    for host, name, item in tokens.list_token_items(step.world.hosts):
        if not host.token.is_shared or host.is_out_of_service or item.get("state") == "absent":
            continue
        if step.before.vault.is_out_of_service(host.name):  # it was rebuilt, but no run has reported that
            continue
        if not any(_is_leaving(step, other, name) for other in step.list_hosts() if other.token is host.token):
            continue
        remaining = _list_key_ids(step.after, host)
        sharer = "a known" if (host.name, name) in step.ledger.told.token_keys else "an unprovisioned"
        for key in tokens.list_objects(step.before, host, name):
            if not key.private_key or step.after.vault.has(f"freezes/ban/{key.key_id}"):
                continue
            if key.label == name and _is_rotated_away(step, host, name, key.key_id):
                yield f"shared HSM: {sharer} sharer rotates the key while another leaves"
                continue
            require(key.key_id in remaining, "shared HSM: history", f"{host.name} has lost {key.label}")
            yield f"shared HSM: {sharer} sharer keeps {'the key' if key.label == name else 'another generation'}"


def _is_rotated_away(step: Transition, host: Host, name: str, key_id: str) -> bool:
    """Return whether a host has switched from this signing key to a successor.

    A rotation keeps the old key's certificate. A host that has only replaced a missing key has none for it.
    """
    in_use = step.after.find_key(host.locate(name))
    if in_use is None or in_use.key_id == key_id or not _is_switched_for(step, host, name):
        return False
    path = host.items[name]["certificate"]
    return key_id in {_read_key_id(step.after, path), _read_key_id(step.after, f"{path}.{key_id[:16]}")}


def _is_leaving(step: Transition, host: Host, name: str) -> bool:
    if step.run.playbook == "retire_host":
        return host.name in step.run.list_named_hosts()
    return step.run.includes("provision") and host.items.get(name, {}).get("state") == "absent"


def check_switch_waits_for_all(step: Transition) -> Iterator[str]:
    """Require that a rotation does not begin to switch a key without one of its sharers, and names whom it awaits."""
    if not step.run.includes("rotate") or step.run.check_mode or step.is_mistyped:
        return
    for host, name, key_id in _list_known_sharers(step):
        before = [key.key_id for key in tokens.list_keys_in_use(step.before, host, name)]
        after = [key.key_id for key in tokens.list_keys_in_use(step.after, host, name)]
        if host in step.list_hosts() and host.is_reachable:
            if after != before:
                yield "shared HSM: a key is switched with its sharer"
            continue
        require(after == before or len(before) > 1, "shared HSM: early switch", f"{host.name} was not in the run")
        is_requested = key_id in step.run.variables.get("keyops_rotate_key_ids", ())
        successor = step.after.find_key(host.locate(f"{name}.next"))
        if is_requested and successor and step.outcome.succeeded and _has_sharer_in_run(step, host, name):
            require(host.name in step.outcome.screen, "shared HSM: silent wait", f"the run does not name {host.name}")
            yield "shared HSM: the switch waits, and the run says for whom"


def _has_sharer_in_run(step: Transition, host: Host, name: str) -> bool:
    return any(sharer in step.list_hosts() for sharer in step.world.list_sharers(host, name)[1:])


def _is_left_to_provision(step: Transition, host: Host, name: str) -> bool:
    """Return whether a retirement has failed for leaving the key of an item with ``state: absent``."""
    item = host.items[name]
    is_named = any(problem.id == "key-left-on-token" for problem in step.outcome.problems)
    return step.run.playbook == "retire_host" and item.get("state") == "absent" and is_named


def check_last_user_destroys(step: Transition) -> Iterator[str]:
    """Require that a key is gone once every host that may have used it has given it up."""
    if step.ledger.has_unmerged_rollback:  # the vault may lack users, so that the product destroys nothing
        return
    leavers = list(step.list_token_leavers())
    for host, name in leavers:
        if not host.token.is_shared or not tokens.list_keys_in_use(step.before, host, name):
            continue
        if name == TOKEN_CA_KEY and step.run.playbook == "retire_host":  # a CA's key outlives its hosts
            continue
        gone = {other.name for other, other_name in leavers if other_name == name and other.token is host.token}
        remaining = step.ledger.token_users.get((host.token, name), set()) - gone
        is_wanted = any(sharer.name not in gone for sharer in step.world.list_sharers(host, name))
        if _is_left_to_provision(step, host, name):
            yield "shared HSM: retire_host names a key that provision has not removed"
        elif not remaining and not is_wanted:
            require(not tokens.list_keys_in_use(step.after, host, name), "shared HSM: not removed", name)
            yield f"shared HSM: {step.run.playbook} destroys a key with its last user"
