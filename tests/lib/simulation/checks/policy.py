# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No run creates anything that violates an enforced rule, with the exceptions of docs/reference/policy.md."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterator

from cryptography import x509

from simulation import locations, pki
from simulation.checks.transition import Transition, require
from simulation.ledger import Copy, Key

_PROMISE = "policy: violation"
#: A policy never stands between a quorum and its data.
_RECOVERIES = ("request", "recover", "restore_host")
#: A rule as a refusal cites it.
_CITATION = re.compile(r"usages\.(\w+)\.(\w+)")


def _is_governed(step: Transition) -> bool:
    """Return whether any rule applies to a run. ``merge`` only copies archives."""
    is_exempt = step.run.playbook in (*_RECOVERIES, "merge") or step.run.check_mode or step.is_mistyped
    return bool(step.world.policy.list_enforced()) and not is_exempt


def _list_declared_copies(step: Transition) -> Iterator[tuple[Copy, dict]]:
    """Yield each copy of a key that belongs to an item after the run, with that item."""
    for copy in step.after.copies:
        for item in copy.host.items.values():
            if locations.belongs_to(copy.path, item):
                yield copy, item


def check_new_keys(step: Transition) -> Iterator[str]:
    """Require that a new key has an allowed algorithm and is stored as the rules demand."""
    if not _is_governed(step):
        return
    policy = step.world.policy
    for copy, item in _list_declared_copies(step):
        if step.before.is_on_a_host(copy.key):
            continue
        is_on_token = locations.is_on_token(copy.path)
        facts = {
            "algorithms": pki.name_algorithm(copy.key.private_key),
            "protection": "token" if is_on_token else "file",
        }
        for name, fact in facts.items():
            allowed = policy.find_enforced(item["usage"], name)
            if allowed:
                require(fact in allowed, _PROMISE, f"{name} is {allowed}, but the new {copy.path} has {fact}")
                yield f"policy: a new key obeys {name}"
        if policy.find_enforced(item["usage"], "encrypted_file") and not is_on_token:
            content = step.after.files[copy.path.partition("#")[0]]
            require(b"ENCRYPTED PRIVATE KEY" in content, _PROMISE, f"the new {copy.path} is not encrypted")
            yield "policy: a new key obeys encrypted_file"


def _list_certified_items(step: Transition) -> Iterator[tuple[Key, x509.Certificate, dict]]:
    """Yield each new certificate with its key and each item that has received it, or all if it is not installed yet."""
    copies = list(_list_declared_copies(step))
    for key, certificate in step.list_new_certificates():
        items = [item for copy, item in copies if copy.key is key]
        receivers = [item for item in items if _has_certificate(step, item, certificate)]
        for item in receivers or items:
            yield key, certificate, item


def _has_certificate(step: Transition, item: dict, certificate: x509.Certificate) -> bool:
    return certificate.serial_number in step.ledger.list_serials(step.after, item.get("certificate", ""))


def check_new_certificates(step: Transition) -> Iterator[str]:
    """Require that no new certificate is valid for too long, and that a CA against the rules issues no first one."""
    if not _is_governed(step):
        return
    policy = step.world.policy
    for key, certificate, item in _list_certified_items(step):
        maximum = policy.find_enforced(item["usage"], "certificate_max_validity")
        if maximum:
            validity = certificate.not_valid_after_utc - certificate.not_valid_before_utc
            is_short = validity < datetime.timedelta(days=int(maximum.removesuffix("d")))
            require(is_short, _PROMISE, f"the new certificate of {key.name} is valid for {validity}")
            yield "policy: a new certificate obeys certificate_max_validity"

        is_ca_restricted = policy.find_enforced("certificate_signing", "protection")
        is_ca_restricted = is_ca_restricted and not step.world.is_ca_behind_tasks
        if is_ca_restricted and step.run.includes("provision") and not pki.is_self_issued(certificate):
            is_first = not step.ledger.list_serials(step.before, item["certificate"])
            is_allowed = step.world.ca_token is not None or not is_first
            require(is_allowed, _PROMISE, f"a CA in a file has issued the first certificate of {item['key']}")
            yield f"policy: the CA may issue a {'first' if is_first else 'further'} certificate"


def check_new_archives(step: Transition) -> Iterator[str]:
    """Require that a key is sealed for the required groups and threshold, and that no change of agents lowers that."""
    if not _is_governed(step):
        return
    policy = step.world.policy
    for key_id, revisions in step.after.vault.records.items():
        earlier = step.before.vault.records.get(key_id, [])
        for record in revisions[len(earlier) :]:
            minimum = policy.find_enforced(record["usage"], "minimum_threshold") or 0
            same_archive = [other for other in earlier if other["sealed_key"] == record["sealed_key"]]
            if same_archive:
                minimum = min(minimum, *map(_read_lowest_threshold, same_archive))
            require(_read_lowest_threshold(record) >= minimum, _PROMISE, f"{record['place']} has too low a threshold")
            if minimum:
                yield "policy: a new revision obeys minimum_threshold"

            required = policy.find_enforced(record["usage"], "required_recovery_groups")
            if required and not same_archive:
                names = {group["name"] for group in record["groups"]}
                require(names.issuperset(required), _PROMISE, f"{record['place']} is sealed only for {names}")
                yield "policy: a new archive obeys required_recovery_groups"


def _read_lowest_threshold(record: dict) -> int:
    return min(group["threshold"] for group in record["groups"])


def check_exports(step: Transition) -> Iterator[str]:
    """Require that no key is exported against the rules."""
    if (
        _is_governed(step)
        and step.run.playbook == "deliver"
        and step.world.policy.find_enforced("key_agreement", "export")
    ):
        exported = [path for path in step.list_changed_files() if path.endswith(".p12")]
        require(not exported, _PROMISE, f"{exported} was exported")
        yield "policy: nothing is exported"
    if (
        _is_governed(step)
        and step.run.playbook == "people"
        and step.world.policy.find_enforced("key_agreement", "export")
    ):
        for parcel in step.after.parcels.values():
            is_new = parcel not in step.before.parcels.values()
            signs = all(step.ledger.keys[key_id].signs for key_id in parcel.keys)
            require(not is_new or signs or parcel.is_history, _PROMISE, f"{parcel.name} was written")
        yield "policy: no person gets a new decryption key"


def check_refusals(step: Transition) -> Iterator[str]:
    """Require that only enforced rules make a run fail, and that none stops a recovery. The audit reports all rules."""
    if step.run.playbook == "audit":
        return
    for usage, name in _CITATION.findall(step.outcome.message):
        require(step.run.playbook not in _RECOVERIES, "policy: recovery", step.outcome.message)
        require(step.world.policy.find_enforced(usage, name), "policy: refusal", step.outcome.message)
        yield f"policy: {step.run.playbook} is refused for {name}"


def cites_a_rule(message: str) -> bool:
    """Return whether a message names a rule of the policy."""
    return bool(_CITATION.search(message))
