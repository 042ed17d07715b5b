# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The promises about keys on tokens (docs/reference/tokens.md). The tokens' own files decide what is on them."""

from __future__ import annotations

import base64
import json
from collections import Counter
from collections.abc import Iterator

from cryptography import x509

from simulation import locations, pki
from simulation.checks.transition import Transition, require
from simulation.hosts import TOKEN_CA_KEY, TOKEN_DECRYPTION_KEY, TOKEN_KEYS, TOKEN_TLS_KEY, Host
from simulation.ledger import State
from simulation.token_reader import TokenObject

#: The warning for a shared key whose new successor is left to the next run.
SWITCHED_ONCE = "a run switches a shared key only once"
#: The warning for one whose new successor waits for other hosts.
_SWITCH_WAITS = "The old key stays in use"
_OPERATIONS = frozenset({"sign", "sign_recover", "decrypt", "unwrap", "derive"})


def list_objects(state: State, host: Host, name: str) -> list[TokenObject]:
    """Return the objects of a key of ``TOKEN_KEYS``, including those of its successor and its old keys."""
    return [found for found in state.token_objects.get(host, ()) if found.label.partition(".")[0] == name]


def list_keys_in_use(state: State, host: Host, name: str) -> list[TokenObject]:
    """Return the private keys that have exactly this label."""
    return [found for found in list_objects(state, host, name) if found.private_key and found.label == name]


def list_token_items(hosts: list[Host]) -> Iterator[tuple[Host, str, dict]]:
    """Yield the host, name and options of each item whose key is on a token."""
    for host in hosts:
        for name, item in host.items.items():
            if name in TOKEN_KEYS:
                yield host, name, item


def check_attributes(step: Transition) -> Iterator[str]:
    """Require that every private key on a token can do only what its usage allows, even after a kill."""
    for host, name, item in list_token_items(step.world.hosts):
        objects = list_objects(step.after, host, name)
        public_keys = {(found.label, found.key_id) for found in objects if found.kind == "public key"}
        for key in objects:
            if key.private_key is None:
                continue
            detail = f"{key.label} on {host.name} is {sorted(key.flags)}"
            require((key.label, key.key_id) in public_keys, "token: no public key", detail)
            require(key.flags >= {"sensitive", "private"}, "token: attributes", detail)
            is_signing_successor = name != TOKEN_DECRYPTION_KEY and key.label == f"{name}.next"
            require("modifiable" not in key.flags or is_signing_successor, "token: attributes", detail)
            if name == TOKEN_DECRYPTION_KEY:
                operations = {"decrypt", "unwrap"} if item.get("unwrap") else {"derive"}
                require(key.flags & _OPERATIONS == operations, "token: attributes", detail)
                is_recovered = step.before.vault.is_archived(key.key_id) and step.run.playbook in (
                    "recover",
                    "restore_host",
                )
                if key not in list_objects(step.before, host, name):
                    should_be_extractable = host.token.can_wrap and (item.get("extractable", False) or not is_recovered)
                    require(("extractable" in key.flags) == should_be_extractable, "token: attributes", detail)
            else:
                require(
                    key.flags & _OPERATIONS == {"sign"} and "extractable" not in key.flags, "token: attributes", detail
                )
            yield f"token: a key for {item['usage']} has its attributes"


def check_attributes_are_preserved(step: Transition) -> Iterator[str]:
    """Require that a key which gets another label can do what it could before."""
    for host, objects in step.after.token_objects.items():
        earlier = {found.key_id: found for found in step.before.token_objects.get(host, ()) if found.private_key}
        for key in objects:
            former = earlier.get(key.key_id)
            if key.private_key and former and former.label != key.label:
                changes = (key.flags ^ former.flags) - {"modifiable"}
                require(
                    not changes, "token: attributes", f"{key.label} differs from {former.label} in {sorted(changes)}"
                )
                yield f"token: a relabelled key keeps {' and '.join(sorted(key.flags & _OPERATIONS))}"


def check_one_key_per_label(step: Transition) -> Iterator[str]:
    """Require that only a kill in the middle of a switch leaves a second key with a label, even if a run fails."""
    if step.outcome.was_killed:
        return
    for host, objects in step.after.token_objects.items():
        before = Counter(found.label for found in step.before.token_objects.get(host, ()) if found.private_key)
        after = Counter(found.label for found in objects if found.private_key)
        for label in after - before:
            require(after[label] == 1, "token: label", f"{after[label]} keys have the label {label} on {host.name}")
            yield f"token: a new key has a label of its own on {'a shared' if host.token.is_shared else 'a'} token"


def check_label_stays_in_use(step: Transition) -> Iterator[str]:
    """Require that no run leaves a declared label without a key, since the next one would generate another."""
    if step.run.playbook in ("retire_host", "compromise"):
        return
    for host, name, item in list_token_items(step.world.hosts):
        if _is_given_up_by_all_users(step, host, name) or _is_removed_as_banned(step, host, name):
            continue
        if item.get("state") != "absent" and list_keys_in_use(step.before, host, name):
            require(list_keys_in_use(step.after, host, name), "token: key is gone", f"{name} on {host.name}")
            if step.outcome.was_killed:
                yield "token: a label has a key after a kill"


def _is_removed_as_banned(step: Transition, host: Host, name: str) -> bool:
    """Return whether a host of this run declares the key as absent, and a ban lets it disregard the other users."""
    keys = list_keys_in_use(step.before, host, name)
    is_banned = all(step.before.vault.has(f"freezes/ban/{key.key_id}") for key in keys)
    sharers = [other for other in step.list_hosts() if other.token is host.token and name in other.items]
    return is_banned and any(other.items[name].get("state") == "absent" for other in sharers)


def _is_given_up_by_all_users(step: Transition, host: Host, name: str) -> bool:
    """Return whether the host's key has other users, who all declare it as absent, and the host is none.

    A retired host is no user, nor is a compromised one until it has been rebuilt and provisioned.
    """
    told = step.ledger.told
    states = set()
    for other in step.world.hosts:
        is_unprovisioned = other.name in told.host_thefts and (other.name, name) not in told.token_keys
        if other.token is host.token and name in other.items and not (other.is_out_of_service or is_unprovisioned):
            states.add(other.items[name].get("state"))
    return states == {"absent"}


def check_success_means_in_order(step: Transition) -> Iterator[str]:
    """Require one key for each label after a successful run, which matches its certificate and has no second label."""
    if not step.is_success_of("provision", "rotate"):
        return
    for host, name, item in list_token_items(step.list_hosts()):
        subject = f"{name} on {host.name}"
        in_use = list_keys_in_use(step.after, host, name)
        if host.is_out_of_service or (not in_use and step.run.playbook == "rotate") or step.is_skipped(item):
            continue
        if item.get("state") == "absent":
            may_stay = host.token.is_shared or "stays on the token" in step.outcome.screen
            if step.run.includes("provision") and not may_stay:
                require(not in_use, "token: not removed", subject)
                yield "token: an absent key is removed"
            continue

        require(len(in_use) == 1, "token: label", f"{len(in_use)} keys have the label of {subject}")
        if step.run.includes("provision") and "certificate" in item:
            certificate = x509.load_pem_x509_certificate(step.after.files[item["certificate"]])
            require(pki.compute_key_id(certificate.public_key()) == in_use[0].key_id, "token: certificate", subject)
        if step.run.includes("rotate") and in_use != list_keys_in_use(step.before, host, name):
            _require_clean_switch(step, host, name)
            yield f"token: a key for {item['usage']} is rotated"
        yield f"token: a label has one key after {step.run.playbook}"


def _require_clean_switch(step: Transition, host: Host, name: str) -> None:
    """Require that each key has one label, and that an old TLS key is gone."""
    keys = [found for found in list_objects(step.after, host, name) if found.private_key]
    detail = f"{host.name} has {[key.label for key in keys]}"
    require(len({key.key_id for key in keys}) == len(keys), "token: duplicate", detail)
    if host.token.is_shared and any(text in step.outcome.screen for text in (SWITCHED_ONCE, _SWITCH_WAITS)):
        former = {key.key_id for key in list_keys_in_use(step.before, host, name)}
        keys = [key for key in keys if key.label != f"{name}.next" or key.key_id in former]
    require(name != TOKEN_TLS_KEY or len(keys) == 1, "token: old signing key", detail)


def check_lost_key_is_not_replaced(step: Transition) -> Iterator[str]:
    """Require that no key takes the place of a lost and archived one, of which the host has a receipt, unasked."""
    if not step.run.includes("provision", "rotate") or step.run.check_mode or step.is_mistyped:
        return
    for host in step.list_hosts():
        item = host.list_present_items().get(TOKEN_DECRYPTION_KEY)
        lost = step.ledger.lost_token_keys.get((host.token, TOKEN_DECRYPTION_KEY))
        if item is None or lost is None or "lost" in item or step.before.find_key(item["key"]):
            continue
        has_receipt = any(path.startswith(f"{host.disk}/state/receipts/{lost.key_id}") for path in step.before.files)
        is_given_up = (
            lost.is_loss_accepted or lost.is_written_off or step.before.vault.has(f"freezes/ban/{lost.key_id}")
        )
        if has_receipt and step.before.vault.is_archived(lost.key_id) and not is_given_up:
            require(step.after.find_key(item["key"]) is None, "1: lost key replaced", f"{lost.name} on {host.name}")
            yield "token: a lost key is not replaced"


def check_lost_signing_keys(step: Transition) -> Iterator[str]:
    """Require that a CA's key of a former token is replaced only on request, and any other one with a warning."""
    if not step.run.includes("provision") or step.run.check_mode or step.is_mistyped:
        return
    for host, name, item in list_token_items(step.list_hosts()):
        lost = step.ledger.lost_token_keys.get((host.token, name))
        if name == TOKEN_DECRYPTION_KEY or lost is None or item.get("state") == "absent":
            continue
        is_known = step.ledger.told.token_keys.get((host.name, name)) == lost.key_id
        if not is_known or step.before.find_key(item["key"]) or step.before.vault.has(f"freezes/ban/{lost.key_id}"):
            continue
        is_replaced = step.after.find_key(item["key"]) is not None
        if name == TOKEN_CA_KEY:
            require("lost" in item or not is_replaced, "1: lost key replaced", f"{lost.name} on {host.name}")
            yield f"token: a lost CA key is {'replaced on request' if is_replaced else 'not replaced'}"
        elif is_replaced and not step.fault:
            uris = [sharer.items[name]["key"] for sharer in step.world.list_sharers(host, name)]
            is_named = any(f"{uri}: the token no longer has the key" in step.outcome.screen for uri in uris)
            require(is_named, "token: silent replacement", f"no warning names {name} on {host.name}")
            yield "token: a warning names a signing key that is generated again"


def check_certificates_on_tokens(step: Transition) -> Iterator[str]:
    """Require that a key whose item asks for it, or that had one, has a current certificate on its token."""
    if not step.is_success_of("provision", "rotate"):
        return
    for host, name, item in list_token_items(step.list_hosts()):
        in_use = list_keys_in_use(step.after, host, name)
        if host.is_out_of_service or item.get("state") == "absent" or not in_use or "certificate" not in item:
            continue
        if step.is_skipped(item):
            continue
        is_renewed = step.before.files.get(item["certificate"]) != step.after.files.get(item["certificate"])
        is_wanted = item.get("certificate_on_token") and (is_renewed or step.run.includes("provision"))
        if not is_wanted and not (is_renewed and _list_certificates(step.before, host, name)):
            continue
        installed = []
        for sharer in step.world.list_sharers(host, name):
            installed += step.ledger.list_serials(step.after, sharer.items[name]["certificate"])[:1]
        stored = [certificate.serial_number for certificate in _list_certificates(step.after, host, name)]
        is_current = len(stored) == 1 and stored[0] in installed
        require(is_current, "token: stored certificate", f"{name} on {host.name} has {stored}, not one of {installed}")
        yield f"token: the certificate on a token is current after {step.run.playbook}"


def _list_certificates(state: State, host: Host, name: str) -> list[x509.Certificate]:
    """Return the certificates that Java pairs with the key of this label: those with the key's object ID."""
    object_ids = {key.object_id for key in list_keys_in_use(state, host, name)}
    objects = state.token_objects.get(host, ())
    return [found.certificate for found in objects if found.certificate and found.object_id in object_ids]


def check_request_warns_of_unextractable_keys(step: Transition) -> Iterator[str]:
    """Require that a request says so if it would recover a token's key as one that can never be rotated."""
    if not step.is_success_of("request", "restore_host"):
        return
    host = step.world.find_host(step.run.variables["keyops_host"])
    item = host.items.get(TOKEN_DECRYPTION_KEY)
    if item is None or item.get("extractable") or not host.token.can_wrap:
        return
    new_names = step.after.vault.objects.keys() - step.before.vault.objects.keys()
    for name in new_names:
        if name.startswith("requests/") and b"pkcs11:" in _read_payload(step.after.vault.objects[name]):
            require("extractable: true" in step.outcome.screen, "token: no warning", "the key will not be extractable")
            yield "token: a request warns of a key that will not be extractable"


def _read_payload(envelope: bytes) -> bytes:
    return base64.b64decode(json.loads(envelope).get("payload", ""))


def check_rejected_pins(step: Transition) -> Iterator[str]:
    """Require that a run tries a wrong PIN once on each token, however many keys and hosts use that."""
    for label, count in step.fault.rejected_pins.items() if step.fault else ():
        require(count == 1, "token: PIN", f"the token {label} has rejected {count} logins")
        is_shared = step.world.shared_token and step.world.shared_token.label == label
        yield f"token: {step.run.playbook} tries a wrong PIN once on {'a shared' if is_shared else 'a'} token"


def check_keys_stay_on_tokens(step: Transition) -> Iterator[str]:
    """Require that only ``recover`` writes a token's key to a file, and that ``restore_host`` returns it to a token."""
    for copy in step.after.copies:
        if not copy.key.is_from_token or step.before.is_on_a_host(copy.key):
            continue
        is_on_token = locations.is_on_token(copy.path)
        require(is_on_token or step.run.playbook == "recover", "2: key outside its token", copy.path)
        if step.before.vault.is_archived(copy.key.key_id):
            yield f"token: a key is recovered into a {'token' if is_on_token else 'file'}"


def check_unusable_token(step: Transition) -> Iterator[str]:
    """Require that a run which cannot use a token leaves it and its certificates alone, and does not report success."""
    if step.fault is None or step.fault.kind != "token":
        return
    require(step.before.token_objects == step.after.token_objects, "token: changed without access", str(step.fault))
    for host, name, item in list_token_items(step.list_hosts()):
        if host.is_out_of_service or item.get("state") == "absent":
            continue
        subject = f"{name} on {host.name}"
        is_unchanged = item.get("certificate") not in step.list_changed_files()
        require(is_unchanged, "token: changed without access", f"the certificate of {subject}")
        require(not step.is_success_of("provision", "rotate"), "token: false success", subject)
        yield f"token: {step.run.playbook} changes nothing with the fault {step.fault.detail}"


def check_key_with_id_is_not_skipped(step: Transition) -> Iterator[str]:
    """Require that a rotation of all keys names each one that it cannot replace, because its URI has an ID."""
    if not step.is_success_of("rotate") or "keyops_rotate_before" not in step.run.variables:
        return
    for host, name, item in list_token_items(step.list_hosts()):
        is_in_use = not host.is_out_of_service and item.get("state") != "absent" and step.before.find_key(item["key"])
        if is_in_use and name in host.spelling.object_ids and name != TOKEN_CA_KEY:
            require(item["key"] in step.outcome.screen, "token: skipped in silence", f"{name} on {host.name}")
            yield "token: a due key with an ID is named"
