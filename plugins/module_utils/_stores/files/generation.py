# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find, generate, replace and remove key files for private_key.

Each file is written completely or not at all. Of two concurrent runs, one creates a key and the other finds it.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import TypeVar

from ..._base import messages, mistaken_secrets, portability, receipt_files
from ..._base.algorithms import NONSIGNING, SIGNING
from ..._base.errors import FileError, HalvesDiffer, KeyExists, KeyopsError, KeyUnreadable, OptionError
from ..._base.formats import key_file_formats
from ..._base.fs import safe_directories, safe_files
from ..._base.locations.batches import StoreContext
from ..._base.messages import Message
from ..._base.model import PrivateKey
from ..._base.remedies import Remedy, offer
from ..._lifecycle.generation import key_file_warnings
from ..._lifecycle.generation.key_plan import list_differences
from ..._lifecycle.generation.store import AppliedDecision, ExistingKey, GeneratingStore, KeySpec, PlannedAction
from ..._lifecycle.key_access import key_bundles, key_removal
from ..._lifecycle.key_access.key_files import choose_next_protection, explain_passphrase_change
from ..._pki.keys import availability, reference
from ..._pki.keys import file as key_file
from ..._pki.keys.generate import generate
from ..._protocol.private_key import KeyItem

#: No private key file is larger: RSA-16384 in PEM has 13 kB.
_MAX_KEY_FILE_SIZE = 256 * 1024
#: Java opens PKCS#12 as the type JKS too.
_UNSUPPORTED_SUFFIXES = (".jceks", ".bks", ".bcfks")

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")


class FileStorage(GeneratingStore):
    """The ``GeneratingStore`` for keys in files."""

    def __init__(self, context: StoreContext) -> None:
        """Prepare to manage key files; in a read-only call, no temporary files are removed."""
        self._state_dir = context.state_dir
        self._read_only = context.read_only

    def identify_location(self, key: str) -> Hashable:
        """Validate a key's path, and return it without symbolic links in its directory."""
        directory, name = os.path.split(reference.parse_path(key).path)
        return os.path.join(os.path.realpath(directory), name)

    def complete_spec(self, spec: KeySpec, item: KeyItem) -> KeySpec:
        """Return the spec with the key's path."""
        return replace(spec, path=reference.parse_path(spec.key).path)

    def find_existing_keys(self, specs: Sequence[KeySpec]) -> list[ExistingKey | None]:
        """Remove the temporary files of killed runs, and return the existing key, or None, at each desired path.

        Raises:
            KeyUnreadable, WrongPassphrase: A file is not a key, or cannot be decrypted; the message names the path.
            FileError, StateError: A key file or the host's archive receipt cannot be read.
        """
        if not self._read_only:
            for directory in {os.path.dirname(spec.path) for spec in specs}:
                safe_files.remove_abandoned_files(directory)
        has_passphrases = any(spec.passphrase for spec in specs)
        return _map_all(self._read_with_advice, specs, has_passphrases)

    def _read_with_advice(self, spec: KeySpec) -> ExistingKey | None:
        with explain_passphrase_change(spec.passphrase):
            return self._read_existing_key(spec)

    def _read_existing_key(self, spec: KeySpec) -> ExistingKey | None:
        """Read the key file at the desired path, or return None if it does not exist."""
        file = safe_files.read_key_file(spec.path, _MAX_KEY_FILE_SIZE)
        if file is None:
            return None
        try:
            facts = key_bundles.read_facts(file.content, spec.passphrase)
            if facts.container == "openssh":
                # The public key is not encrypted, so only loading the private key verifies the passphrase.
                key_file.load(file.content, spec.passphrase)
            encrypted = facts.container == "pkcs12" or key_file.is_encrypted(file.content)
        except KeyopsError as error:
            raise type(error)(f"{spec.key}: {error.cause}", error.remedy) from error

        receipt = receipt_files.read_receipt(self._state_dir, facts.key_id)
        receipt_usage = receipt.usage if receipt else None
        return ExistingKey(facts, facts.bound_usage or receipt_usage, receipt, file, encrypted)

    def list_protection_differences(self, spec: KeySpec, existing: ExistingKey) -> list[str]:
        """Describe how a key file differs from the desired one: not PKCS#8, unknown key usage, encrypted or not."""
        differences = []
        if existing.usage is None:
            differences.append("its usage is unknown")
        if existing.facts.container not in ("pkcs8", "encrypted-pkcs8", "pkcs12"):
            differences.append(f"its file is in the {existing.facts.container} format, not PKCS#8")

        if differences and spec.regenerate != "full_idempotence":
            # Another program's key is accepted if archiving or its certificate confirms the declared usage.
            # OpenSSH's format, which a rotation keeps, confirms that the key signs.
            is_for_ssh = existing.facts.container == "openssh" and spec.usage in SIGNING
            objection = None if existing.is_archivable or is_for_ssh else _find_certificate_objection(spec, existing)
            if objection:
                differences.append(objection)
                if existing.archive_refusal:
                    differences.append(f"it cannot be archived: {existing.archive_refusal.rstrip('.')}")
            else:
                differences = []

        if existing.encrypted != (spec.passphrase is not None):
            differences.append("its file is encrypted" if existing.encrypted else "its file is not encrypted")
        return differences

    def needs_adjustment(self, spec: KeySpec, existing: ExistingKey) -> bool:
        """Return whether the key file needs another mode, owner or group."""
        return safe_files.needs_attribute_change(existing.required_file, spec.mode, spec.owner, spec.group)

    def list_access_messages(self, spec: KeySpec, existing: ExistingKey) -> list[Message]:
        """Return messages if other users can access the key file and the task sets no mode, or it has hard links."""
        file = existing.required_file
        return key_file_warnings.list_messages(spec.key, file.mode, file.links, has_mode_option=spec.mode is not None)

    def check_decision(self, decision: PlannedAction) -> None:
        """Refuse a planned action on a key file that cannot be applied, or that would lose a key.

        Raises:
            FileError, KeyExists: The file cannot be written, or holds more than the key.
            AlgorithmUnavailable: This host cannot generate the new key.
            OptionError: The new key's passphrase would not work in other tools.
            HalvesDiffer: A private key to destroy does not match the public key under which it is archived.
        """
        spec = decision.spec
        _check_keystore(decision)
        if _is_created_as(decision, key_file_formats.KEYSTORE_SUFFIXES + _UNSUPPORTED_SUFFIXES) and not _is_keystore(
            decision
        ):
            cause = f"{spec.key}: it is named like a keystore, but would be PEM, which Java cannot open"
            remedy = offer(
                "For a PKCS#12 keystore, end the name in .p12 or .jks, and give the same path as certificate. For PEM, "
                "end it in .key",
                "correct",
            )
            messages.refuse(Message("pem-named-like-keystore", cause, remedy, place=spec.key), OptionError)
        if decision.action == "keep":
            return
        if decision.action in ("create", "replace"):
            availability.require(spec.new_algorithm, spec.key, spec.usage)
            mistaken_secrets.check_new_secret(f"{spec.key}: passphrase", spec.passphrase)
        _require_matching_private_key(decision)

        try:
            _check_file_change(decision)
        except FileError as error:
            # This only avoids repeating the path in the message; a FileError has no field for its path.
            if str(error).startswith(spec.path):
                raise
            raise type(error)(f"{spec.key}: {error.cause}", error.remedy) from error
        except KeyopsError as error:
            remedy = Remedy("To remove the whole file, give its path as certificate too")
            if decision.action != "remove":
                remedy = _offer_rotation(decision)
            raise KeyExists(f"{spec.key}: {error.cause}; it is neither replaced nor removed", remedy) from error

    def build_signing_proof(self, spec: KeySpec, existing: ExistingKey) -> bytes | None:
        """Sign a proof of possession with the key; return None if its type is not used to sign."""
        # Not at the top: a key that is registered needs no proof.
        from ..._pki.statements import signing_proof

        private_key = key_file.validate_and_load(key_bundles.load(existing.required_file.content, spec.passphrase))
        return signing_proof.prove(private_key, existing.facts.key_id)

    def apply_decisions(self, decisions: Sequence[PlannedAction]) -> list[AppliedDecision]:
        """Generate, replace and remove key files, and set their modes and owners, as planned.

        Raises:
            FileError: The disk is full or fails; every file is complete or unchanged.
            KeyExists: Another process has generated a different key meanwhile.
        """
        new_keys = _generate_keys([decision for decision in decisions if decision.action in ("create", "replace")])
        preempted = _create_files([new for new in new_keys if new.decision.action == "create"])
        replacements = [_build_file_replacement(new) for new in new_keys if new.decision.action == "replace"]
        key_removal.replace_files(replacements)

        for decision in decisions:
            spec = decision.spec
            if decision.action == "remove":
                old = decision.required_key
                key_removal.remove_file(decision.required_permit, old.facts, spec.path, old.required_file)
            elif decision.action == "adjust":
                safe_files.set_attributes(decision.required_key.required_file, spec.mode, spec.owner, spec.group)

        generated = {new.decision: _read_back(new) for new in new_keys if new not in preempted}
        for new in preempted:
            generated[new.decision] = self._accept_concurrent_key(new.decision.spec)

        applied = []
        for decision in decisions:
            if decision in generated:
                applied.append(generated[decision])
            else:
                applied.append((decision, self._find_remaining_key(decision)))
        return applied

    def _accept_concurrent_key(self, spec: KeySpec) -> AppliedDecision:
        """Keep the key that a concurrent run has created first; raise KeyExists unless it is as desired."""
        existing = self._read_existing_key(spec)
        if existing is None or list_differences(spec, existing) or self.list_protection_differences(spec, existing):
            raise KeyExists(
                f"{spec.key}: another process has put another key there meanwhile", offer("run again", "repeat")
            )
        return PlannedAction(spec, existing, "keep"), existing

    def _find_remaining_key(self, decision: PlannedAction) -> ExistingKey | None:
        """Return the key that exists after an action that generates none."""
        if decision.action == "adjust":
            return self._read_existing_key(decision.spec)
        if decision.action == "remove":
            return None
        return decision.existing


@dataclass(frozen=True)
class _GeneratedKey:
    """A generated key, and the file to write it to."""

    decision: PlannedAction
    key: PrivateKey
    file: safe_files.NewFile


def _create_files(new_keys: Sequence[_GeneratedKey]) -> list[_GeneratedKey]:
    """Create the key files, and return the keys whose path another process has taken first."""
    for new in new_keys:
        safe_files.create_missing_parents(new.file.path)
    were_created = safe_files.write_new([new.file for new in new_keys])
    return [new for new, was_created in zip(new_keys, were_created) if not was_created]


def _build_file_replacement(new: _GeneratedKey) -> key_removal.Replacement:
    """Return a new key file with the old one that it overwrites, and the authorization to do so."""
    old = new.decision.required_key
    return key_removal.Replacement(new.decision.required_permit, old.facts, old.required_file, new.file)


def _find_certificate_objection(spec: KeySpec, existing: ExistingKey) -> str | None:
    """Return why an existing key's certificate does not confirm the task's option ``usage``, or None if it does."""
    if not spec.certificate:
        return "if it has a certificate, give its path as certificate"
    if not os.path.exists(spec.certificate):
        return f"its certificate {spec.certificate} does not exist: install it, or correct the option certificate"
    # Not at the top: keys that this collection has generated store their usage.
    from ..._lifecycle.certification import certificate_files
    from ..._pki.usage import usages

    certificates = certificate_files.read_key_certificates(spec.certificate, existing.facts.key_id, spec.passphrase)
    if not certificates:
        return f"{spec.certificate} has no certificate of this key"
    for facts in certificates:
        if not usages.certificate_matches_usage(
            spec.usage, facts.key_usage, facts.extended_key_usage, facts.is_authority
        ):
            allowed = list(facts.key_usage or ["any key usage"])
            for oid in facts.extended_key_usage or ():
                allowed.append(usages.format_extended_key_usage(oid))
            return (
                f"its certificate {spec.certificate} allows {', '.join(allowed)}, which is not the usage {spec.usage}"
            )
    return None


def _is_keystore(decision: PlannedAction) -> bool:
    """Return whether the key file is PKCS#12: an existing one by its content, a new one by its name."""
    if decision.existing:
        return decision.existing.facts.container == "pkcs12"
    return decision.spec.is_bundle and _is_created_as(decision, key_file_formats.KEYSTORE_SUFFIXES)


def _is_created_as(decision: PlannedAction, suffixes: tuple[str, ...]) -> bool:
    return decision.action == "create" and decision.spec.path.lower().endswith(suffixes)


def _must_hold_only_key(decision: PlannedAction) -> bool:
    """Return whether the action would destroy other content of the key file, so that there must not be any."""
    return decision.action == "replace" or (decision.action == "remove" and not decision.spec.is_bundle)


def _check_file_change(decision: PlannedAction) -> None:
    """Raise an error if the key file cannot be changed, or if other content, such as a certificate, would be lost."""
    spec = decision.spec
    if decision.action in ("adjust", "replace", "remove") and os.path.islink(spec.path):
        raise FileError(
            f"{spec.path}: it is a symbolic link, which is never written through; give the path of the file itself"
        )
    if decision.action == "remove":
        safe_files.check_target(spec.path)
    else:
        safe_files.check_target(spec.path, spec.owner, spec.group, safe_directories.list_missing_parents(spec.path))
    if _must_hold_only_key(decision):
        key_file.check_only_key(decision.required_key.required_file.content)


def _check_keystore(decision: PlannedAction) -> None:
    """Refuse a planned action that would replace a PKCS#12 keystore, or keep an encryption key in one.

    An encryption key in a keystore can only be archived and recovered; it cannot be rotated. Removal is refused
    too, unless the option ``certificate`` also names the keystore. A new keystore needs a password that Java accepts.
    """
    spec = decision.spec
    if not _is_keystore(decision):
        return

    if spec.usage in NONSIGNING and decision.action == "remove":
        remedy = offer("move the file away", "move_file", path=spec.path)
        raise OptionError(
            f"{spec.key}: a PKCS#12 keystore with a key of the usage {spec.usage} is never removed",
            "Make sure that the playbook archive has archived the key; then " + remedy + ", and run this again",
        )
    if spec.usage in NONSIGNING:
        raise OptionError(
            f"{spec.key}: a key of the usage {spec.usage} cannot be kept in a PKCS#12 keystore. Keep it in a PEM file "
            "(openssl pkcs12 -nocerts); the playbook archive also archives it from the keystore"
        )
    if _must_hold_only_key(decision):
        remedy = _offer_rotation(decision)
        raise KeyExists(f"{spec.key}: it is a keystore, and is neither replaced nor removed", remedy)
    if decision.action == "create":
        key_bundles.import_keystores().check_password(spec.passphrase)


def _offer_rotation(decision: PlannedAction) -> Remedy:
    return offer("Replace its key with a rotation", "replace_key", key_id=decision.required_key.facts.key_id)


def _serialize_key_file(key: PrivateKey, decision: PlannedAction) -> bytes:
    spec = decision.spec
    if not _is_keystore(decision):
        return key_file.serialize(key, spec.passphrase)
    keystores = key_bundles.import_keystores()
    alias = key_file_formats.choose_alias(spec.path, None)
    return keystores.write(keystores.Keystore(key, alias), [], spec.passphrase)


def _require_matching_private_key(decision: PlannedAction) -> None:
    """Raise HalvesDiffer if a private key to destroy does not match the public key under which it is archived."""
    if not decision.relies_on_archive:
        return
    spec = decision.spec
    try:
        key_file.validate_and_load(key_bundles.load(decision.required_key.required_file.content, spec.passphrase))
    except KeyUnreadable as error:
        raise HalvesDiffer(
            f"{spec.key}: {error.cause}. This private key is therefore not known to be recoverable, and is neither "
            "removed nor replaced; give destroy_unarchived: true to destroy it permanently"
        ) from error


def _generate_keys(decisions: Sequence[PlannedAction]) -> list[_GeneratedKey]:
    """Generate and serialize a key for each planned action, without writing any file."""
    specs = [decision.spec for decision in decisions]
    keys = generate([(spec.new_algorithm, spec.usage) for spec in specs])
    has_passphrases = any(spec.passphrase for spec in specs)
    contents = _map_all(lambda pair: _serialize_key_file(*pair), list(zip(keys, decisions)), has_passphrases)

    new_keys = []
    for decision, key, content in zip(decisions, keys, contents):
        new_keys.append(_GeneratedKey(decision, key, _build_new_key_file(decision, content)))
    return new_keys


def _read_back(new: _GeneratedKey) -> AppliedDecision:
    """Read a new key file again; raise KeyExists unless it holds the generated key."""
    spec = new.decision.spec
    file = safe_files.read_existing(spec.path)
    if file is None or file.content != new.file.content:
        raise KeyExists(f"{spec.key}: another process has changed the new key already", offer("run again", "repeat"))
    encrypted = spec.passphrase is not None
    key = ExistingKey(new.key.facts, spec.usage, file=file, encrypted=encrypted, signing_proof=new.key.signing_proof)
    return new.decision, key


def _build_new_key_file(decision: PlannedAction, content: bytes) -> safe_files.NewFile:
    """Return the path, content, mode and owner of a key file to write."""
    spec = decision.spec
    old = decision.existing.required_file if decision.existing else None
    protection = choose_next_protection(old, spec.mode, spec.owner, spec.group)
    return safe_files.NewFile(spec.path, content, **protection, needs_attributes=True)


def _map_all(function: Callable[[_Item], _Result], items: Sequence[_Item], has_passphrases: bool) -> list[_Result]:
    """Apply a function to each item; with passphrases in threads, since key derivation is slow and releases the GIL."""
    if not has_passphrases:
        return [function(item) for item in items]
    with ThreadPoolExecutor(portability.count_cores()) as pool:
        return list(pool.map(function, items))
