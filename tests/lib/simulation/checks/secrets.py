# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 2: no signing key enters the vault, and no secret appears anywhere."""

from __future__ import annotations

import base64
import functools
import re
from collections.abc import Iterator

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from luks import luks_images

from simulation import letters, services, token_reader, tokens
from simulation.checks.transition import Transition, require
from simulation.hosts import is_for_decryption
from simulation.ledger import Key


def check_no_signing_key_is_archived(step: Transition) -> Iterator[str]:
    """Require that no key was sealed although its host or the vault had evidence that it signs.

    The product reads the key's own file and directory, and the certificates beside the host's declared signing keys.
    """
    signing = set()
    for copy in step.before.copies + step.after.copies:
        if copy.shows_signing:
            signing.add((copy.host.name, copy.path, copy.key.key_id))
        if copy.has_signing_certificate and copy.host.has_signing_key_beside(copy.path):
            signing.add((copy.host.name, None, copy.key.key_id))
    for key_id, revisions in step.after.vault.records.items():
        for record in revisions:
            sealed_key = f"sealed/{record['sealed_key']}"
            if sealed_key in step.after.vault.objects and sealed_key not in step.before.vault.objects:
                if _is_restored(step, key_id, sealed_key):
                    continue
                has_evidence = any((record["host"], path, key_id) in signing for path in (record["place"], None))
                has_evidence |= f"signing/{key_id}" in step.before.vault.objects
                has_evidence |= key_id in step.ledger.told.signing
                has_evidence |= key_id in step.ledger.keys and step.ledger.keys[key_id].signs_in_keystore
                require(not has_evidence, "2: signing key", f"{record['place']} of {record['host']} was archived")
                yield "2: a newly sealed key does not sign"

    if step.run.includes("provision", "archive") and not step.run.check_mode:
        for _key in list_mislabelled_keys(step):
            yield "2: a signing key is offered to the vault"


def _is_restored(step: Transition, key_id: str, sealed_key: str) -> bool:
    """Return whether a merge, which sees no host, has put back an archive against which the vault has no new entry."""
    rollback = step.find_merged_rollback()
    if rollback is None or sealed_key not in rollback.newer.objects:
        return False
    return f"signing/{key_id}" not in step.before.vault.objects.keys() - rollback.newer.objects.keys()


def list_mislabelled_keys(step: Transition) -> Iterator[tuple[str, Key]]:
    """Yield the host and key of each item that is declared for decryption, although there is evidence that it signs."""
    for host in step.list_hosts():
        paths = [item["key"] for item in host.list_present_items().values() if is_for_decryption(item)]
        for copy in step.before.copies:
            is_registered = f"signing/{copy.key.key_id}" in step.before.vault.objects
            if copy.path in paths and (copy.shows_signing or is_registered):
                yield host.name, copy.key


def check_later_evidence_raises_the_alarm(step: Transition) -> Iterator[str]:
    """Require an alarm or a freeze once ``archive`` has examined an archived key that signs."""
    if step.run.playbook != "archive" or step.run.check_mode or step.fault:
        return
    # A host that has failed for another reason has not examined its keys.
    other_failures = [failure for failure in step.outcome.failures if "Signing" not in failure.get("error_class", "")]
    for host, key in list_mislabelled_keys(step):
        is_archived = step.before.vault.is_archived(key.key_id)
        if is_archived and not any(failure["host"] == host for failure in other_failures):
            vault = step.after.vault
            has_alarm = vault.has(f"freezes/alarm/{key.key_id}") or vault.has(f"freezes/{key.key_id}/")
            require(has_alarm, "2: alarm", f"{key.name} signs and is archived, but there is no alarm")
            yield "2: later evidence raises the alarm"


def check_converted_keys(step: Transition) -> Iterator[str]:
    """Require that registering an Ed25519 key keeps its conversion out of the vault, or freezes its archive."""
    for key in step.ledger.keys.values():
        entry = f"signing/{key.original_id}"
        if entry not in step.after.vault.objects:
            continue
        was_archived = step.before.vault.is_archived(key.key_id)
        was_registered = entry in step.before.vault.objects
        if was_archived and not was_registered:
            require(step.after.vault.has(f"freezes/{key.key_id}/"), "2: alarm", f"{key.name} is not frozen")
            yield "2: a later registration freezes a converted key"
        elif was_registered and not was_archived and step.before.is_on_a_host(key):
            require(not step.after.vault.is_archived(key.key_id), "2: signing key", f"{key.name} was archived")
            yield "2: a converted key is not archived"


def check_nothing_leaks(step: Transition) -> Iterator[str]:
    """Search the run's output, new vault objects, letters and the operators' files for keys and the passphrase."""
    places = {"the output": step.outcome.output.encode()}
    for name in step.after.vault.objects.keys() - step.before.vault.objects.keys():
        places[f"the vault's {name}"] = step.after.vault.objects[name]
    public_directories = (str(step.world.desk), str(step.world.vault_path.parent), str(step.world.authority.directory))
    for path, content in step.after.files.items():
        if path.startswith(public_directories) and content != step.before.files.get(path):
            places[path] = content + letters.unpack(content)
    for path in list(places):
        if path.startswith(str(step.world.deposit_path.parent)):  # its instructions show how an age identity begins
            places[path] = re.sub(rb"AGE-SECRET-KEY-1(?![0-9A-Z]{58})", b"", places[path])

    keys = {copy.key for copy in step.before.copies + step.after.copies}
    for parcel in step.after.parcels.values():
        keys.update(step.ledger.keys[key_id] for key_id in parcel.keys)
    needles = {
        "the passphrase": [services.PASSPHRASE.encode(), services.OTHER_PASSPHRASE.encode()],
        "an age identity": [b"AGE-SECRET-KEY-1"],
    }
    needles.update({key.name: _list_encodings(key.private_key) for key in keys})
    needles["a disk's passphrase"] = [luks_images.PASSPHRASE.encode()]
    needles["a person's password"] = [password.encode() for password in step.ledger.parcel_reader.list_passwords()]
    needles["a person's file"] = []
    for parcel in step.after.parcels.values():
        needles["a person's file"] += _encode(parcel.content[-200:-176])
    needles["a PIN"] = [token_reader.PIN.encode(), tokens.SO_PIN.encode()]
    needles["a disk key"] = [key.disk_key for key in step.ledger.keys.values() if key.disk_key]
    everything = b"".join(places.values()).replace(b"\\n", b"").replace(b"\n", b"")
    for secret, encodings in needles.items():
        for needle in encodings:
            if needle in everything:
                found = [place for place, content in places.items() if needle in content]
                require(False, "2: secret", f"{secret} is in {found or 'a new file or the output'}")
    yield "2: no secret in what a run wrote"


def check_passphrases_are_used(step: Transition) -> Iterator[str]:
    """Require that each file that a run writes for a key with a passphrase is encrypted."""
    changed = step.list_changed_files()
    for copy in step.after.copies:
        protected = tuple(item["key"] for item in copy.host.items.values() if "passphrase" in item)
        if copy.path in changed and copy.path.startswith(protected):
            require(b"ENCRYPTED PRIVATE KEY" in step.after.files[copy.path], "2: plaintext", copy.path)
            yield "2: a key with a passphrase is encrypted"


@functools.lru_cache(maxsize=1024)
def _list_encodings(private_key: object) -> list[bytes]:
    """Return a part of a key's secret number as bytes, in hex, and in base64 at each possible offset."""
    if isinstance(private_key, ec.EllipticCurvePrivateKey):
        number = private_key.private_numbers().private_value.to_bytes(66, "big")
    elif isinstance(private_key, rsa.RSAPrivateKey):
        number = private_key.private_numbers().p.to_bytes(512, "big")
    else:
        number = private_key.private_bytes_raw()
    return _encode(number[-24:])


def _encode(part: bytes) -> list[bytes]:
    secret = part.replace(b"\n", b"")
    return [secret, secret.hex().encode(), *(base64.b64encode(secret[offset:][:18]) for offset in range(3))]
