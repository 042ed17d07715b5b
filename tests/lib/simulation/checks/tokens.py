# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The promises about keys on tokens (docs/reference/tokens.md). The tokens' own files decide what is on them."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography import x509

from simulation import locations, pki
from simulation.checks.transition import Transition, require
from simulation.hosts import TOKEN_DECRYPTION_KEY, TOKEN_KEYS, Host
from simulation.ledger import State
from simulation.token_reader import TokenObject

_OPERATIONS = frozenset({"sign", "sign_recover", "decrypt", "unwrap", "derive"})


def _list_objects(state: State, host: Host, name: str) -> list[TokenObject]:
    """Return the objects of a key of ``TOKEN_KEYS``, including those of its successor and its old keys."""
    return [found for found in state.token_objects.get(host, ()) if found.label.partition(".")[0] == name]


def _list_keys_in_use(state: State, host: Host, name: str) -> list[TokenObject]:
    """Return the private keys that have exactly this label."""
    return [found for found in _list_objects(state, host, name) if found.private_key and found.label == name]


def _list_token_items(hosts: list[Host]) -> Iterator[tuple[Host, str, dict]]:
    for host in hosts:
        for name, item in host.items.items():
            if name in TOKEN_KEYS:
                yield host, name, item


def check_attributes(step: Transition) -> Iterator[str]:
    """Require that every private key on a token can do only what its usage allows, even after a kill."""
    for host, name, item in _list_token_items(step.world.hosts):
        objects = _list_objects(step.after, host, name)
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
                require(key.flags & _OPERATIONS == {"derive"}, "token: attributes", detail)
                is_recovered = step.before.vault.is_archived(key.key_id) and step.run.playbook in (
                    "recover",
                    "restore_host",
                )
                if key not in _list_objects(step.before, host, name):
                    should_be_extractable = item.get("extractable", False) or not is_recovered
                    require(("extractable" in key.flags) == should_be_extractable, "token: attributes", detail)
            else:
                require(
                    key.flags & _OPERATIONS == {"sign"} and "extractable" not in key.flags, "token: attributes", detail
                )
            yield f"token: a key for {item['usage']} has its attributes"


def check_label_stays_in_use(step: Transition) -> Iterator[str]:
    """Require that no run leaves a declared label without a key, since the next one would generate another."""
    if step.run.playbook in ("retire_host", "compromise"):
        return
    for host, name, item in _list_token_items(step.world.hosts):
        if item.get("state") != "absent" and _list_keys_in_use(step.before, host, name):
            require(_list_keys_in_use(step.after, host, name), "token: key is gone", f"{name} on {host.name}")
            if step.outcome.was_killed:
                yield "token: a label has a key after a kill"


def check_success_means_in_order(step: Transition) -> Iterator[str]:
    """Require one key for each label after a successful run, which matches its certificate and has no second label."""
    if not step.is_success_of("provision", "rotate"):
        return
    for host, name, item in _list_token_items(step.list_hosts()):
        subject = f"{name} on {host.name}"
        in_use = _list_keys_in_use(step.after, host, name)
        if host.is_out_of_service or (not in_use and step.run.playbook == "rotate"):
            continue
        if item.get("state") == "absent":
            if step.run.playbook == "provision" and "stays on the token" not in step.outcome.screen:
                require(not in_use, "token: not removed", subject)
                yield "token: an absent key is removed"
            continue

        require(len(in_use) == 1, "token: label", f"{len(in_use)} keys have the label of {subject}")
        if step.run.playbook == "provision":
            certificate = x509.load_pem_x509_certificate(step.after.files[item["certificate"]])
            require(pki.compute_key_id(certificate.public_key()) == in_use[0].key_id, "token: certificate", subject)
        elif in_use != _list_keys_in_use(step.before, host, name):
            _require_clean_switch(step, host, name)
            yield f"token: a key for {item['usage']} is rotated"
        yield f"token: a label has one key after {step.run.playbook}"


def _require_clean_switch(step: Transition, host: Host, name: str) -> None:
    """Require that each key has one label, and that an old signing key is gone."""
    keys = [found for found in _list_objects(step.after, host, name) if found.private_key]
    detail = f"{host.name} has {[key.label for key in keys]}"
    require(len({key.key_id for key in keys}) == len(keys), "token: duplicate", detail)
    require(name == TOKEN_DECRYPTION_KEY or len(keys) == 1, "token: old signing key", detail)


def check_lost_key_is_not_replaced(step: Transition) -> Iterator[str]:
    """Require that no key takes the place of a lost and archived one, of which the host has a receipt, unasked."""
    if step.run.playbook not in ("provision", "rotate") or step.run.check_mode or step.is_mistyped:
        return
    for host in step.list_hosts():
        item = host.list_present_items().get(TOKEN_DECRYPTION_KEY)
        lost = step.ledger.lost_token_keys.get(host)
        if item is None or lost is None or "lost" in item or step.before.find_key(item["key"]):
            continue
        has_receipt = any(path.startswith(f"{host.disk}/state/receipts/{lost.key_id}") for path in step.before.files)
        is_given_up = (
            lost.is_loss_accepted or lost.is_written_off or step.before.vault.has(f"freezes/ban/{lost.key_id}")
        )
        if has_receipt and step.before.vault.is_archived(lost.key_id) and not is_given_up:
            require(step.after.find_key(item["key"]) is None, "1: lost key replaced", f"{lost.name} on {host.name}")
            yield "token: a lost key is not replaced"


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
    for host, name, item in _list_token_items(step.list_hosts()):
        if host.is_out_of_service or item.get("state") == "absent":
            continue
        subject = f"{name} on {host.name}"
        is_unchanged = step.before.files.get(item["certificate"]) == step.after.files.get(item["certificate"])
        require(is_unchanged, "token: changed without access", f"the certificate of {subject}")
        require(not step.is_success_of("provision", "rotate"), "token: false success", subject)
        yield f"token: {step.run.playbook} changes nothing with the fault {step.fault.detail}"
