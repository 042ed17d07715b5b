# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No private key disappears without a positive reason.

The reasons come from the inventory, the ledger and the vault's raw objects, never from what a run reports. A key that a
run both generates and destroys is not seen.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from cryptography.hazmat.primitives.serialization import pkcs12

from simulation import locations, pki
from simulation.checks.transition import Transition, require
from simulation.ledger import Copy, Key

PROMISE = "1: destroyed without a reason"


def check_removals_have_a_reason(step: Transition) -> Iterator[str]:
    """Require a reason for each key that is gone from a disk or token, even if the run has failed or was killed."""
    remaining = {(copy.key, copy.store) for copy in step.after.copies}
    removed: dict[tuple[Key, object], list[Copy]] = {}
    for copy in step.before.copies:
        if (copy.key, copy.store) not in remaining:
            removed.setdefault((copy.key, copy.store), []).append(copy)
        elif copy.key.is_ca and _is_host_retired(step, copy):
            yield f"removal: a retired host keeps a CA's key {_describe_store(copy)}"

    for copies in removed.values():
        first = copies[0]
        reason = _find_reason(step, copies)
        require(reason, PROMISE, f"{first.key.name} is gone from {first.path}")
        yield f"removal: a {'CA ' if first.key.is_ca else ''}key {_describe_store(first)} {reason}"


def check_issuer_keeps_its_key(step: Transition) -> Iterator[str]:
    """Require that the fleet's CA keeps its key, which no step bans or asks to remove."""
    if not step.before.has_issuer_key:
        return
    require(step.after.has_issuer_key, PROMISE, "the key of the fleet's CA is gone")
    if step.is_success_of("retire_host") and step.world.ca_host in step.run.list_named_hosts():
        yield f"removal: the issuer's {'token key' if step.world.ca_token else 'key file'} outlives its host"


def _describe_store(copy: Copy) -> str:
    return "on a token" if locations.is_on_token(copy.path) else "in a file"


def _find_reason(step: Transition, copies: list[Copy]) -> str | None:
    """Return the first reason that applies to any of the copies that one key had in one store."""
    for reason, applies in _REASONS.items():
        if any(applies(step, copy) for copy in copies):
            return reason
    return None


def _list_items(step: Transition, copy: Copy) -> list[dict]:
    """Return the run's items of which a copy is the key, the successor or a predecessor."""
    if copy.host not in step.world.list_all_hosts() or step.run.limit not in (None, copy.host.name):
        return []
    items = [*copy.host.items.values(), *step.run.variables.get("keyops_keys", ())]
    return [item for item in items if locations.belongs_to(copy.path, item)]


def _is_banned(step: Transition, copy: Copy) -> bool:
    if copy.key.is_ca and step.run.playbook != "compromise":
        return False
    return step.after.vault.has(f"freezes/ban/{copy.key.key_id}")


def _is_requested(step: Transition, copy: Copy) -> bool:
    erases_token = any("destroy_objects" in entry for entry in copy.host.variables.get("keyops_tokens", ()))
    if erases_token and locations.is_on_token(copy.path) and step.run.includes("provision"):
        return True
    return any(_asks_for_removal(step, copy, item) for item in _list_items(step, copy))


def _asks_for_removal(step: Transition, copy: Copy, item: dict) -> bool:
    """Return whether an item's options give up a key. For a CA's key, it must be that key's own item."""
    is_named = locations.get_name(copy.path) == locations.get_name(item["key"])
    if copy.key.is_ca and not is_named:
        return False
    if item.get("state") == "absent":
        return True
    if item.get("regenerate", "never") != "never" and is_named and step.run.playbook == "provision":
        return True
    if item.get("old_keys") == "expendable" and _has_successor_in_use(step, copy, item) and not copy.key.is_ca:
        return True
    return bool(item.get("destroy_unarchived"))


def _is_recoverable(step: Transition, copy: Copy) -> bool:
    agents = step.world.office.list_current()
    return step.after.vault.can_open(copy.key.key_id, agents)


def _is_delivered(step: Transition, copy: Copy) -> bool:
    # cryptography reads no ML-KEM key from a PKCS#12 file, so such a key needs another reason.
    if step.run.playbook != "deliver" or pki.is_kem(copy.key.private_key):
        return False
    for export in copy.host.variables.get("keyops_exports", ()):
        if "password" not in export:  # only its owner can open the file, so the key needs another reason
            continue
        content = step.after.files.get(export["dest"])
        exported = pkcs12.load_pkcs12(content, export["password"].encode()).key if content else None
        if exported and pki.compute_key_id(exported.public_key()) == copy.key.key_id:
            return True
    return False


def _is_packed(step: Transition, copy: Copy) -> bool:
    """Return whether a signing key is in a person's file that its page opens. Any other key must be recoverable."""
    return copy.key.signs and any(copy.key.key_id in parcel.keys for parcel in step.after.parcels.values())


def _is_replaceable(key: Key) -> bool:
    return key.signs and not (key.is_ca or key.has_messages)


def _has_successor_in_use(step: Transition, copy: Copy, item: dict) -> bool:
    """Return whether another key has taken a key's location, and has a certificate if that key had one."""
    successor = step.after.find_key(item["key"])
    if successor is None or successor is copy.key:
        return False
    return bool(successor.certificates) or not copy.key.certificates


def _is_replaced(step: Transition, copy: Copy) -> bool:
    has_successor = any(_has_successor_in_use(step, copy, item) for item in _list_items(step, copy))
    return _is_replaceable(copy.key) and has_successor


def _is_host_retired(step: Transition, copy: Copy) -> bool:
    return step.run.playbook == "retire_host" and copy.host.name in step.run.list_named_hosts()


def _ends_with_its_host(step: Transition, copy: Copy) -> bool:
    return _is_replaceable(copy.key) and _is_host_retired(step, copy)


def _is_unused(_step: Transition, copy: Copy) -> bool:
    return copy.key.is_generated and not (copy.key.was_in_use or copy.key.has_messages)


#: A renamed or relabelled key needs no reason, because it stays in its store.
_REASONS: dict[str, Callable[[Transition, Copy], bool]] = {
    "is banned": _is_banned,
    "is given up by the operator": _is_requested,
    "is delivered": _is_delivered,
    "is in a person's file": _is_packed,
    "is recoverable": _is_recoverable,
    "never came into use": _is_unused,
    "has signed, and is replaced": _is_replaced,
    "has signed for a retired host": _ends_with_its_host,
}
