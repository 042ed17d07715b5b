# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record in the ledger what a run has told the product. Later checks hold the product to no more than that."""

from __future__ import annotations

from simulation import pki
from simulation.checks import merges, overdue, secrets, staff, tokens
from simulation.checks.transition import Transition
from simulation.vault_facts import RECOVERABILITY


def record(step: Transition) -> None:
    """Update the ledger after a run and its checks."""
    told = step.ledger.told
    if not (step.fault and step.fault.has_struck):  # the vault is told after the CA
        told.revocations.update(step.after.revoked - step.before.revoked)
    _record_stopped_services(step)
    overdue.record_good_standing(step)
    _record_token_users(step)
    if step.is_success_of("provision"):
        _record_declared_keys(step)
    if step.is_success_of("compromise"):
        told.stolen.update(key.key_id for key in step.list_reported_keys())
        _record_departure(step)
    if step.is_success_of("deliver"):
        removed = [copy.key for copy in step.before.copies if not step.after.is_on_a_host(copy.key)]
        told.with_owners.update(key.key_id for key in removed)
    if staff.has_served_everyone(step):
        _record_deliveries(step)
    if step.run.playbook == "archive" and not step.run.check_mode and not step.fault:
        _record_refusals(step)
    if step.run.playbook in ("recover", "restore_host"):
        _record_unknown_chains(step)
    is_real = not step.run.check_mode and not step.is_mistyped
    if is_real and step.run.includes("merge") and not step.outcome.has_failed_task:  # a problem undoes nothing
        _record_merge(step)


def _record_deliveries(step: Transition) -> None:
    told = step.ledger.told
    for parcel in step.after.released:
        if parcel.is_history or parcel in step.before.released:
            continue
        told.with_owners.update(parcel.keys)
        told.owners.update(dict.fromkeys(parcel.keys, parcel.person_id))
        told.certificates.update(certificate.serial_number for certificate in parcel.list_certificates())
        told.signing.update(key_id for key_id in parcel.keys if step.ledger.keys[key_id].signs)


def _record_merge(step: Transition) -> None:
    """Demand again all that the newer file was told, unless the merge has named notes that it did not restore."""
    ledger = step.ledger
    if "keyops_accept_rollback" in step.run.variables:
        for accepted in ledger.rollbacks:
            accepted.is_accepted = True
    rollback = step.find_merged_rollback()
    if rollback is None or rollback.is_merged:
        return

    newer = rollback.newer_told
    differences = merges.list_differences(step, rollback.newer)
    if all(difference.subject.topic == RECOVERABILITY for difference in differences):
        rollback.is_merged = True
        ledger.told.merge(rollback.backup_told, newer)
        ledger.revoked.update({serial: rollback.revoked[serial] for serial in newer.revocations & {*rollback.revoked}})
    else:
        ledger.told.holds.update(newer.holds)
        ledger.told.stolen.update(key_id for key_id in newer.stolen if step.after.vault.has(f"freezes/ban/{key_id}"))


def _record_unknown_chains(step: Transition) -> None:
    """Note the certificate files that a recovery has written on a host whose issuer and files lack the chain."""
    if step.world.is_ca_on_controller:
        return
    chain = step.world.authority.certificate.public_bytes(pki.PEM)
    changed = set(step.list_changed_files())
    for host in step.world.hosts:
        paths = {item["certificate"] for item in host.items.values() if "certificate" in item}
        if not any(chain in step.before.files.get(path, b"") for path in paths):
            step.ledger.chainless_files.update(step.after.files.get(path, b"") for path in paths & changed)


def _record_departure(step: Transition) -> None:
    owner = step.run.variables.get("keyops_departed_owner", "").lower()
    if step.run.variables.get("keyops_returned"):
        step.ledger.told.departed.discard(owner)
    elif owner:
        step.ledger.told.departed.add(owner)


def _record_stopped_services(step: Transition) -> None:
    stopped = step.ledger.stopped_services
    # A retirement clears the host's state, so a host that is declared rebuilt is a new one to the product.
    is_return = step.is_success_of("retire_host") and step.run.variables.get("keyops_rebuilt")
    rebuilt = step.run.list_named_hosts() if is_return else ()
    for host in step.world.hosts:
        for name in host.items:
            served = str(host.manager.get_served_path(name))
            if served in step.after.files or host.name in rebuilt:
                stopped.pop((host, name), None)
            elif served in step.before.files and not step.is_mistyped:
                stopped[host, name] = host.boots


def _record_token_users(step: Transition) -> None:
    """Record who may use a key on a token, who certainly does, and who has given it up."""
    told = step.ledger.told
    for host, name, item in tokens.list_token_items(step.list_hosts()):
        key = step.after.find_key(item["key"])
        if item.get("state") == "absent":
            told.token_keys.pop((host.name, name), None)
            continue
        step.ledger.token_users.setdefault((host.token, name), set()).add(host.name)
        if key and step.is_success_of("provision") and not step.is_skipped(item):
            told.token_keys[host.name, name] = key.key_id
    reported = step.run.variables.get("keyops_compromised_host")
    if reported and step.after.vault.is_out_of_service(reported):
        told.token_keys = {user: key_id for user, key_id in told.token_keys.items() if user[0] != reported}
    for host, name in step.list_token_leavers():
        step.ledger.token_users.get((host.token, name), set()).discard(host.name)


def _record_declared_keys(step: Transition) -> None:
    told = step.ledger.told
    for host in step.list_hosts():
        for item in host.list_present_items().values():
            key = step.after.find_key(item["key"])
            if key is None or step.is_skipped(item) or not step.sees(item):
                continue
            if told.owners.get(key.key_id) not in told.departed:  # such a key stays theirs
                told.owners[key.key_id] = item.get("key_owner")
            told.users.add((host.directory, key.key_id))
            if all(copy.host is host for copy in step.after.copies if copy.key is key):
                told.first_users.setdefault(key.key_id, host.name)
            if "certificate" in item:
                told.certificates.update(step.ledger.list_serials(step.after, item["certificate"]))
            if item["usage"] == "authentication":
                told.signing.add(key.key_id)


def _record_refusals(step: Transition) -> None:
    """Note the keys that were offered to the vault with evidence that they sign. An archived one raises an alarm."""
    refusing_hosts = [
        failure["host"] for failure in step.outcome.failures if "Signing" in failure.get("error_class", "")
    ]
    for host, key in secrets.list_mislabelled_keys(step):
        if host in refusing_hosts and not step.before.vault.is_archived(key.key_id):
            step.ledger.told.signing.add(key.key_id)
