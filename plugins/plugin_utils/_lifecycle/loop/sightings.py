# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record for the status how a task leaves the keys. It takes no further call to a host."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from ....module_utils._base.errors import CertificateRefused
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._pki.keys import pem
from ..._ansible import late_warnings
from ..._certificates import observed_certificates
from ..._custody.owners import former_owners
from ..._state.ledger import certificate_chains, differences, observed_standing, prefetching, vanished_keys
from ..._state.ledger.certificate_standing import RevocationCause
from ..._state.ledger.entries import key_notes, managed_keys, observed_keys, reported_revocations
from ..._state.ledger.entries.observed_keys import Certificate, ObservedKey, ObservedKeys
from ..._state.ledger.held_request import HeldRequest
from ..._state.vault.contract import Vault
from ..._state.vault.open import EmptyVault
from ..provisioning import first_pass, issuer_upkeep
from ..rotation.planned_keys import PlannedKey
from ..rotation.rotation_rows import CheckedRow
from . import facts, results, table
from .history import Step
from .world import World


def record(world: World) -> None:
    """Record the keys and CAs, except in check mode. If a key replaces a vanished one, name the former certificates."""
    host = world.host
    vault = host.vault
    if vault is None or isinstance(vault, EmptyVault):
        return
    generated = _list_generated(world)
    keys: ObservedKeys = {}
    if not host.check_mode:
        keys = _record(world, vault)
    elif generated:
        keys = observed_keys.read_all(vault, [host.name])[host.name]
        observed_keys.respell(keys, world.items.locations)
        for key in generated.intersection(keys):
            keys[key].note_generated()
            keys[key].certificate = None

    if any(keys[key].vanished_keys for key in generated.intersection(keys)):
        former = vanished_keys.find_certificates(vault, {host.name: keys})
        if former:
            remedy = vanished_keys.REMEDY + f": {vanished_keys.format_revocation(former, host.inventory)}"
            late_warnings.report_in_summary(
                host.name, Message("former-certificates-valid", vanished_keys.describe(former), remedy)
            )


def _record(world: World, vault: Vault) -> ObservedKeys:
    """Record the keys and their issuers, and return the keys' entries if they were read."""
    host = world.host
    is_first = bool(world.list_new_events(Step.DESCRIBE))
    noted = {}
    if is_first and world.scope.provides:  # so that a later run finds out what became of a key that left the inventory
        provided = [item for item in world.items.upkeep_lists["private_key"] if item["key"] in world.planned]
        paths = first_pass.list_certificate_paths(provided)
        noted = {key: path for key, path in paths.items() if not _is_successor(key)}
        managed_keys.record(vault, host.name, noted)

    if world.scope.renews:
        prefetching.fetch_observations(vault, host.name)
    lost = differences.find_lost(vault, host.name, _list_keys_without_certificate(world))
    recorded: ObservedKeys = {}

    def change(keys: ObservedKeys) -> None:
        _apply(world, lost, noted, keys)
        recorded.update(keys)

    observed_keys.update(vault, host.name, change)
    if world.scope.renews:
        reported_revocations.record(vault, _list_revoked(world))
    ordered = {event.move.key for event in world.list_new_events(Step.PROVIDE) if event.changed}
    if not world.is_incident:
        keys = world.items.rotated if is_first and world.scope.renews else ordered.intersection(world.items.rotated)
        issuer_upkeep.record_dates({key: world.items.get_issuer(key) for key in keys}, vault, host.playbook_dir)
    return recorded


def _is_successor(key: str) -> bool:
    """The user's own tasks may prepare a successor."""
    return KeyLocation.parse(key).is_successor


def _list_generated(world: World) -> set[str]:
    """Return the locations that have got a key in this task, had none before, and whose items have a certificate."""
    rows = results.merge_rows(world.list_new_events())["generated"]
    created = [row["key"] for row in rows if row["action"] == "created" and row["key"] in world.items.rotated]
    return {key for key in created if world.items.rotated[key]["certificate"]}


def store_unknown_certificates(world: World, planned: Iterable[PlannedKey]) -> None:
    """Store the certificates that are about to be replaced and that the status lacks, as after an outage."""
    vault = world.host.vault
    if vault is None or isinstance(vault, EmptyVault) or world.host.check_mode:
        return
    for key in planned:
        certificate = _read_certificate(key.row)
        known = observed_standing.find_key(vault, world.host.name, key.key).certificate if certificate else None
        if certificate and known and known.digest != certificate.digest:
            _store_certificate(world, key.row)


def is_rolled_back(world: World, row: CheckedRow) -> bool:
    """Return whether the status shows a rollback for the certificate that a key has."""
    if row["is_restored"]:
        return True
    certificate = _read_certificate(row)
    if world.host.vault is None or certificate is None:
        return False
    return observed_standing.was_restored(world.host.vault, world.host.name, certificate.digest)


def _list_revoked(world: World) -> list[str]:
    """Return the digests of the revoked certificates that stay installed. Only their CA may have known of it."""
    revoked = [key for key in world.planned.values() if key.inspected.revocation is RevocationCause.OWN]
    certificates = [_read_certificate(key.row) for key in revoked]
    return [certificate.digest for certificate in certificates if certificate]


def _list_keys_without_certificate(world: World) -> dict[str, str | None]:
    """Return, by location, the ID of the key that was found for each item without a certificate, or None."""
    locations = [key for key, item in world.items.rotated.items() if not item["certificate"]]
    return {key: world.inspections.rows[key]["key_id"] for key in locations if key in world.inspections.rows}


def _apply(world: World, lost: Mapping[str, str], noted: Iterable[str], keys: ObservedKeys) -> None:
    known = {*keys, *noted}
    observed_keys.respell(keys, world.items.locations)
    events = world.list_new_events()
    for event in events:
        _apply_undeclared(event.details.get("undeclared", {}), keys)
    for row in results.merge_rows(events)["generated"]:
        if row["key"] not in world.items.rotated and not world.history.find_error(row["key"]):  # it is absent
            keys.pop(row["key"], None)

    generated = _list_generated(world)
    found = {event.move.key for event in events if event.move.step is Step.FIND}
    for key in world.items.rotated:
        if key in generated:
            keys.setdefault(key, ObservedKey()).note_generated()
        if (key in found or key in world.inspections.rows) and not _is_successor(key):
            _apply_key(world, key, lost.get(key), keys)

    vault = world.host.required_vault
    new_paths = {
        key: item["certificate"] for key, item in world.items.rotated.items() if key in keys and key not in known
    }
    managed_keys.record(vault, world.host.name, {key: path for key, path in new_paths.items() if path})
    former_owners.mark_reassigned(vault, world.items.owned, keys)


def _apply_undeclared(certificates: Mapping[str, str | None], keys: ObservedKeys) -> None:
    for key in keys.keys() & certificates.keys():
        text = certificates[key]
        if text is None:
            del keys[key]
        elif text:  # without its item, a keystore cannot be read
            keys[key].set_certificate(observed_certificates.read_certificate(text))


def _apply_key(world: World, key: str, lost_id: str | None, keys: ObservedKeys) -> None:
    row = world.inspections.rows.get(key)
    outcome = world.history.read(key).get("outcome")
    if row and key in keys:
        _end_abandoned_rollback(row, keys[key])
    if not world.items.rotated[key]["certificate"]:
        observed_keys.drop_certificate(keys, key, lost_id, row["key_id"] if row and lost_id else None)
    elif outcome == "delivered":
        keys.pop(key, None)
    elif row is None:
        _apply_uninspected(world, key, keys)
    elif row["key_id"] and _is_refused(world, key):  # the vault keeps the certificate of the key that belongs there
        keys.setdefault(key, ObservedKey()).seen_key = row["key_id"]
    elif outcome != "overtaken":
        _apply_inspection(world, key, keys.setdefault(key, ObservedKey()))


def _is_refused(world: World, key: str) -> bool:
    """Return whether the generation has refused the key that is there."""
    return any(event.stops and not event.key_id for event in world.history.of(key, Step.PROVIDE))


def _end_abandoned_rollback(row: CheckedRow, observed: ObservedKey) -> None:
    """Forget a rollback once the host no longer keeps what was rejected, because it is in use or was removed."""
    if not (row["next_key_id"] or row["is_restored"]):
        observed.restored = None


def _apply_uninspected(world: World, key: str, keys: ObservedKeys) -> None:
    """Note that a key which has failed needs a certificate, and that one which the run skips on purpose does not."""
    if world.is_incident:
        return
    if world.history.find_error(key):
        if key.startswith("/"):  # a URI that the host has refused may contain a PIN
            keys.setdefault(key, ObservedKey()).set_found(None)
    elif key in keys and keys[key].certificate is None:
        del keys[key]


def _apply_inspection(world: World, key: str, observed: ObservedKey) -> None:
    row = world.inspections.rows[key]
    certificate = _read_certificate(row) if row["key_id"] or world.scope.renews else None
    is_changed = certificate != observed.certificate
    is_own = any(event.changed for event in world.history.of(key, Step.PROVIDE, Step.INSTALL, Step.SWITCH))
    if certificate and is_changed and world.scope.renews and not is_own:
        _store_certificate(world, row)
    observed.certificate = certificate
    observed.set_found(row["key_id"])
    observed.replaced_key = _find_replaced_key(row)
    observed.is_unmanaged = False
    observed.ahead = world.params["ahead"]
    observed.has_services = key in world.items.served
    if not (observed.has_services and world.items.served[key]["crl_file"]):
        observed.crls = {}
    if row["is_restored"]:
        observed.set_rolled_back()
    _apply_held_request(world, key, observed, is_changed)
    _apply_services(world, key, observed)
    if world.scope.renews:
        _apply_refusal(world, key, observed)
    if (
        key in world.planned and world.planned[key].inspected.ca_lineage
    ):  # until the CA has answered, the last result stays
        observed.set_former_ca(world.planned[key].inspected.ca_change is not None)


def _apply_services(world: World, key: str, observed: ObservedKey) -> None:
    """Note whether the key's services lack its certificate. After a notification, key_services has done so."""
    history = world.history
    row = world.inspections.rows[key]
    unserved = table.list_unserved(history, key)
    services = history.read(key).get("services")
    if not observed.has_services:
        observed.is_pending = row["state"] == "switched" or (row["has_replaced"] and facts.is_unannounced(world, key))
    elif any(event.details.get("is_certified") or (event.changed and event.move.level) for event in unserved):
        observed.is_pending = True
    elif services and not history.of(key, Step.SERVE):
        observed.is_pending = services["is_pending"] or bool(services["error"])


def _find_replaced_key(row: CheckedRow) -> str:
    """Return the ID of the key that an unfinished switch has replaced, or an empty string."""
    return str(row["old_key_id"]) if row["state"] == "switched" else ""


def _apply_held_request(world: World, key: str, observed: ObservedKey, has_other_certificate: bool) -> None:
    """Note the request that the CA holds. A key that has failed before its issuer was asked keeps the last finding."""
    details = world.history.read(key)
    held = details.get("held")
    if held:
        observed.held = HeldRequest.of(held)
    elif "held" in details or has_other_certificate or (world.scope.renews and not world.history.find_error(key)):
        observed.held = None


def _apply_refusal(world: World, key: str, observed: ObservedKey) -> None:
    """Note whether the key's next certificate is refused. Until the key's work has ended, keep the last result."""
    error = world.history.find_error(key)
    if error and error["class"] == CertificateRefused.__name__:
        observed.set_refused_successor(True)
    elif world.history.is_stopped(key) and not error:
        observed.set_refused_successor(False)


def _store_certificate(world: World, row: CheckedRow) -> None:
    """Store a certificate that this run has not installed and the vault may lack, so that it can be revoked."""
    certificate = key_notes.parse_certificate(world.host.name, bytes.fromhex(row["leaf"] or ""))
    if certificate and certificate.key_id == row["key_id"]:
        key_notes.add_certificates(world.host.required_vault, [certificate])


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
