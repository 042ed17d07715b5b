# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record for the status what a rotation has seen. It takes no further call to a host."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from ....module_utils._base.errors import CertificateRefused
from ....module_utils._pki.keys import pem
from ..._certificates import observed_certificates
from ..._custody.owners import former_owners
from ..._state.ledger import certificate_chains, differences, observed_standing, prefetching
from ..._state.ledger.certificate_standing import RevocationCause
from ..._state.ledger.entries import key_notes, managed_keys, observed_keys, reported_revocations
from ..._state.ledger.entries.observed_keys import Certificate, ObservedKey, ObservedKeys
from ..._state.ledger.held_request import HeldRequest
from ..provisioning import issuer_upkeep
from . import unannounced_keys
from .rotation_rows import CheckedRow
from .rotation_state import RotationState


def record(state: RotationState) -> None:
    """Record the keys and CAs as one task of applied_keys leaves them."""
    if state.host.check_mode or state.host.vault is None:
        return
    prefetching.fetch_observations(state.host.vault, state.host.name)
    lost = differences.find_lost(state.host.vault, state.host.name, _list_keys_without_certificate(state))
    observed_keys.update(state.host.vault, state.host.name, partial(_apply, state, lost))
    reported_revocations.record(state.host.vault, _list_revoked(state))
    if not state.criteria.compromised and (state.progress.is_first or state.prepared):
        issuers = {key: state.items.get_issuer(key) for key in state.items.rotated}
        issuer_upkeep.record_dates(issuers, state.host.vault, state.host.playbook_dir)


def is_rolled_back(state: RotationState, row: CheckedRow) -> bool:
    """Return whether the status shows a rollback for the certificate that a key has."""
    if row["is_restored"]:
        return True
    certificate = _read_certificate(row)
    if state.host.vault is None or certificate is None:
        return False
    return observed_standing.was_restored(state.host.vault, state.host.name, certificate.digest)


def _list_revoked(state: RotationState) -> list[str]:
    """Return the digests of the revoked certificates that stay installed. Only their CA may have known of it."""
    revoked = [key for key in state.planned.values() if key.inspected.revocation is RevocationCause.OWN]
    certificates = [_read_certificate(key.row) for key in revoked]
    return [certificate.digest for certificate in certificates if certificate]


def _list_keys_without_certificate(state: RotationState) -> dict[str, str | None]:
    """Return, by location, the ID of the key that was found for each item without a certificate, or None."""
    locations = [key for key, item in state.items.rotated.items() if not item["certificate"]]
    return {key: state.inspections.rows[key]["key_id"] for key in locations if key in state.inspections.rows}


def _apply(state: RotationState, lost: Mapping[str, str], keys: ObservedKeys) -> None:
    known = set(keys)
    observed_keys.respell(keys, state.items.locations)
    for key in keys.keys() & state.undeclared.keys():
        text = state.undeclared[key]
        if text is None:
            del keys[key]
        elif text:  # without its item, a keystore cannot be read
            keys[key].set_certificate(observed_certificates.read_certificate(text))

    new_paths = {}
    for key, item in state.items.rotated.items():
        if key in state.unobserved:
            continue
        outcome = state.progress.of(key).outcome
        if key in keys and key in state.inspections.rows:
            _end_abandoned_rollback(state.inspections.rows[key], keys[key])
        if not item["certificate"]:
            found_id = state.inspections.rows[key]["key_id"] if key in lost else None
            observed_keys.drop_certificate(keys, key, lost.get(key), found_id)
            continue
        if outcome == "delivered":
            keys.pop(key, None)
            continue

        if key not in state.inspections.rows:
            _apply_uninspected(state, key, keys)
        elif outcome != "overtaken":
            _apply_inspection(state, key, keys.setdefault(key, ObservedKey()))
        if key in keys and key not in known:
            new_paths[key] = item["certificate"]

    if state.host.vault is not None:  # so that a later run finds out what became of a key that left the inventory
        managed_keys.record(state.host.vault, state.host.name, new_paths)
        former_owners.mark_reassigned(state.host.vault, state.items.owned, keys)


def _end_abandoned_rollback(row: CheckedRow, observed: ObservedKey) -> None:
    """Forget a rollback once the host no longer keeps what was rejected, because it is in use or was removed."""
    if not (row["next_key_id"] or row["is_restored"]):
        observed.restored = None


def _apply_uninspected(state: RotationState, key: str, keys: ObservedKeys) -> None:
    """Note that a key which has failed needs a certificate, and that one which the run skips on purpose does not."""
    if not state.progress.is_first or state.criteria.compromised:
        return
    if state.progress.of(key).error:
        if key.startswith("/"):  # a URI that the host has refused may contain a PIN
            keys.setdefault(key, ObservedKey()).set_found(None)
    elif key in keys and keys[key].certificate is None:
        del keys[key]


def _apply_inspection(state: RotationState, key: str, observed: ObservedKey) -> None:
    certificate = _read_certificate(state.inspections.rows[key])
    if certificate and certificate != observed.certificate and not state.progress.of(key).is_replaced:
        _store_certificate(state, state.inspections.rows[key])
    observed.certificate = certificate
    observed.set_found(state.inspections.rows[key]["key_id"])
    observed.replaced_key = _find_replaced_key(state.inspections.rows[key])
    observed.is_unmanaged = False
    observed.ahead = state.params["ahead"]
    observed.has_services = key in state.items.served
    if not (observed.has_services and state.items.served[key]["crl_file"]):
        observed.crls = {}
    if state.inspections.rows[key]["is_restored"]:
        observed.set_rolled_back()
    _apply_ca_change(state, key, observed)
    _apply_held_request(state, key, observed)
    _apply_refusal(state, key, observed)

    requests = state.progress.requests
    is_renewed = state.progress.of(key).outcome == "renewed" and key in requests.served
    if is_renewed or (key in requests.announced and not _is_announced_again(state, key)):
        observed.is_pending = True
    elif key in state.service_rows:
        row = state.service_rows[key]
        observed.is_pending = bool(row["pending"] or row["error"])
    elif not observed.has_services:
        is_switched = state.inspections.rows[key]["state"] == "switched"
        observed.is_pending = is_switched or unannounced_keys.has_unannounced_renewal(state, key)


def _is_announced_again(state: RotationState, key: str) -> bool:
    """Return whether an earlier run has announced this same key. Every run repeats that while a service is stopped."""
    row = state.service_rows.get(key)
    return row is not None and row["is_announced"] and row["key_id"] == state.inspections.rows[key]["key_id"]


def _find_replaced_key(row: CheckedRow) -> str:
    """Return the ID of the key that an unfinished switch has replaced, or an empty string."""
    return str(row["old_key_id"]) if row["state"] == "switched" else ""


def _apply_held_request(state: RotationState, key: str, observed: ObservedKey) -> None:
    """Note the request that the CA holds. A key that has failed before its issuer was asked keeps the last finding."""
    progress = state.progress.of(key)
    if progress.held:
        observed.held = HeldRequest.of(progress.held)
    elif not progress.error:
        observed.held = None


def _apply_refusal(state: RotationState, key: str, observed: ObservedKey) -> None:
    """Note whether the key's next certificate is refused. Until the key's work has ended, keep the last result."""
    progress = state.progress.of(key)
    if progress.error and progress.error["class"] == CertificateRefused.__name__:
        observed.set_refused_successor(True)
    elif progress.is_stopped and not progress.error:
        observed.set_refused_successor(False)


def _apply_ca_change(state: RotationState, key: str, observed: ObservedKey) -> None:
    """Note whether a key's certificate is from a former CA. Until the CA has answered, keep the last result."""
    if key not in state.progress.dependants or key not in state.planned:
        return
    inspected = state.planned[key].inspected
    if inspected.ca_lineage:
        observed.set_former_ca(inspected.ca_change is not None)
    state.progress.dependants[key]["is_reported"] = observed.has_former_ca


def _store_certificate(state: RotationState, row: CheckedRow) -> None:
    """Store a certificate that this run has not installed and the vault may lack, so that it can be revoked."""
    certificate = key_notes.parse_certificate(state.host.name, bytes.fromhex(row["leaf"] or ""))
    if certificate and certificate.key_id == row["key_id"]:
        key_notes.add_certificates(state.host.required_vault, [certificate])


def _read_certificate(row: CheckedRow) -> Certificate | None:
    try:
        leaf = bytes.fromhex(row["leaf"] or "")
    except ValueError:
        return None
    certificate = observed_certificates.read_certificate(pem.write("CERTIFICATE", leaf).decode())
    if certificate is None:
        return None
    return replace(
        certificate, chain_not_after=row["chain_not_after"] or "", chain=certificate_chains.parse_chain(row["chain"])
    )
