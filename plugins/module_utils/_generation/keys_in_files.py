# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys in files, for private_key: which exist, and how keys come and go. Each file is written whole or not at all.

Of two runs at once, one creates a key, the other finds it.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TypeVar

from ansible_collections.keyops.lifecycle.plugins.module_utils import _mistaken_secrets, _platform, _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    HalvesDiffer,
    KeyExists,
    KeyopsError,
    KeyUnreadable,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.key_plan import (
    Decision,
    ExistingKey,
    Wish,
    list_differences,
    relies_on_archive,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles, key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    WIDEST_MODE,
    choose_next_protection,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.generate import generate
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import signing_proof

#: No private key file is larger: RSA-16384 in PEM has 13 kB.
_LIMIT = 256 * 1024

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")


class Files:
    """The place of keys in files."""

    def __init__(self, state_dir: str, only_looks: bool) -> None:
        self._state_dir = state_dir
        self._only_looks = only_looks

    def survey(self, wishes: Sequence[Wish]) -> list[ExistingKey | None]:
        """The existing key for each wish, after what killed runs left in these folders is removed.

        Raises:
            KeyUnreadable, WrongPassphrase: there is something else, or it does not open; the message names the path.
            FileError, StateError: a file or receipt cannot be read.
        """
        if not self._only_looks:
            for folder in {os.path.dirname(wish.path) for wish in wishes}:
                safe_files.sweep_leftovers(folder)
        return _map_all(self._find, wishes, any(wish.passphrase for wish in wishes))

    def _find(self, wish: Wish) -> ExistingKey | None:
        existing = safe_files.read_key_file(wish.path, _LIMIT)
        if existing is None:
            return None
        try:
            facts = key_bundles.read_facts(existing.content, wish.passphrase)
            if facts.container == "openssh":
                # Its public half is in clear: only loading it shows whether the passphrase fits.
                key_file.load(existing.content, wish.passphrase)
            encrypted = facts.container == "pkcs12" or key_file.is_encrypted(existing.content)
        except KeyopsError as error:
            raise type(error)(f"{wish.key}: {error}") from error
        receipt = _receipts.read_receipt(self._state_dir, facts.key_id)
        usage = facts.bound_usage or (receipt.usage if receipt else None)
        return ExistingKey(existing, facts, encrypted, usage, receipt)

    def unprotected(self, wish: Wish, existing: ExistingKey) -> list[str]:
        """How the file protects the key, or states its usage, otherwise than wished."""
        unprotected = []
        if existing.usage is None:
            unprotected.append("its usage is unknown")
        if existing.facts.container not in ("pkcs8", "encrypted-pkcs8", "pkcs12"):
            unprotected.append(f"its file is in the {existing.facts.container} format, not PKCS#8")
        if unprotected and wish.regenerate != "full_idempotence":
            objection = _compare_with_certificate(wish, existing)
            unprotected = [*unprotected, objection] if objection else []
        if existing.encrypted != (wish.passphrase is not None):
            unprotected.append("its file is encrypted" if existing.encrypted else "its file is not encrypted")
        return unprotected

    def adjusts(self, wish: Wish, existing: ExistingKey) -> bool:
        """Whether the file gets another mode or owner."""
        return safe_files.needs_attributes(existing.present_file, wish.mode, wish.owner, wish.group)

    def kept_open(self, wish: Wish, existing: ExistingKey) -> list[str]:
        """A warning that others may use the file, where the task names no mode: its mode stays."""
        mode = existing.present_file.mode
        if wish.mode is not None or not mode & ~WIDEST_MODE & 0o077:
            return []
        return [
            f"its mode {mode:04o} gives every user access to the private key, and was not changed; give mode: '0600' "
            "to restrict it"
        ]

    def check(self, decision: Decision) -> None:
        """Refuse what is not possible here, or would lose a key.

        Raises:
            FileError, KeyExists: the file cannot be written, or holds more than the key.
            OptionError: nothing but this collection would open the new key.
            HalvesDiffer: a key that is to go because it is archived is not the archived one.
        """
        wish = decision.wish
        _check_keystore(decision)
        if decision.action == "keep":
            return
        if decision.action in ("create", "replace"):
            _mistaken_secrets.refuse_new(f"{wish.key}: passphrase", wish.passphrase)
        _require_archived_itself(decision)
        try:
            if decision.action in ("adjust", "replace", "remove") and os.path.islink(wish.path):
                raise FileError(
                    f"{wish.path}: it is a symbolic link, which is never written through; give the path of the file "
                    "itself"
                )
            if decision.action == "remove":
                safe_files.check_target(wish.path)
            else:
                safe_files.check_target(wish.path, wish.owner, wish.group)
            if decision.action == "replace" or (decision.action == "remove" and not wish.is_bundle):
                key_file.check_only_key(decision.present_key.present_file.content)
        except FileError as error:
            raise error if str(error).startswith(wish.path) else type(error)(f"{wish.key}: {error}") from error
        except KeyopsError as error:
            remedy = (
                ". To remove the whole file, give its path as certificate too" if decision.action == "remove" else ""
            )
            raise KeyExists(f"{wish.key}: {error}; it is neither replaced nor removed{remedy}") from error

    def prove(self, wish: Wish, existing: ExistingKey) -> bytes | None:
        """A signing key's statement that it signs (_statements/signing_proof.py)."""
        private_key = key_file.check_fully(key_bundles.load(existing.present_file.content, wish.passphrase))
        return signing_proof.prove(private_key, existing.facts.key_id)

    def carry_out(
        self, decisions: Sequence[Decision]
    ) -> tuple[list[tuple[Decision, ExistingKey | None]], dict[str, str]]:
        """Do what was decided; per key, what was done in the end and the key that exists now; and the proofs of new
        signing keys.

        Raises:
            FileError: the disk is full or fails; every file is whole or as before.
            KeyExists: another process has made another key meanwhile.
        """
        made = _make([decision for decision in decisions if decision.action in ("create", "replace")])
        created = [new for new in made if new.decision.action == "create"]
        lost = [new for new, won in zip(created, safe_files.write_new([new.file for new in created])) if not won]
        replaced = [new for new in made if new.decision.action == "replace"]
        key_removal.replace_files([_describe_replacement(new) for new in replaced])
        for decision in decisions:
            if decision.action == "remove":
                old = decision.present_key
                key_removal.remove_file(decision.present_permit, old.facts, decision.wish.path, old.file)
            elif decision.action == "adjust":
                wish = decision.wish
                safe_files.set_attributes(decision.present_key.present_file, wish.mode, wish.owner, wish.group)
        ends = {new.decision: _read_back(new) for new in made if new not in lost}
        ends.update({new.decision: self._take_other_runs_key(new.decision.wish) for new in lost})
        proofs = {
            new.key.facts.key_id: canonical.encode(new.key.signing_proof)
            for new in made
            if new not in lost and new.key.signing_proof is not None
        }
        return [ends.get(decision) or (decision, self._look_again(decision)) for decision in decisions], proofs

    def _take_other_runs_key(self, wish: Wish) -> tuple[Decision, ExistingKey | None]:
        """Another run was first. Its key is taken if it is what was wished for."""
        existing = self._find(wish)
        if existing is None or list_differences(wish, existing) or self.unprotected(wish, existing):
            raise KeyExists(f"{wish.key}: another process has put another key there meanwhile; run again")
        return Decision(wish, existing, "keep"), existing

    def _look_again(self, decision: Decision) -> ExistingKey | None:
        if decision.action == "adjust":
            return self._find(decision.wish)
        return None if decision.action == "remove" else decision.existing


@dataclass(frozen=True)
class _New:
    """A key that was generated, and the file that it goes to."""

    decision: Decision
    key: PrivateKey
    file: safe_files.NewFile


def _describe_replacement(new: _New) -> key_removal.Replacement:
    old = new.decision.present_key
    return key_removal.Replacement(new.decision.present_permit, old.facts, old.present_file, new.file)


def _compare_with_certificate(wish: Wish, existing: ExistingKey) -> str | None:
    """Why the certificate does not confirm the declared usage of another program's key; None if it does."""
    if not wish.certificate:
        return "if it has a certificate, give its path as certificate"
    if not os.path.exists(wish.certificate):
        return f"its certificate {wish.certificate} does not exist: correct the option certificate"
    # Not at the top: keys that were generated here carry their usage.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files
    from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import usages

    own = certificate_files.read_own(wish.certificate, existing.facts.key_id, wish.passphrase)
    for each in own:
        if not usages.agrees(wish.usage, each.key_usage, each.extended_key_usage, each.is_authority):
            purposes = map(usages.name_extended_key_usage, each.extended_key_usage or ())
            allowed = ", ".join([*(each.key_usage or ["any key usage"]), *purposes])
            return f"its certificate {wish.certificate} allows {allowed}, which is not the usage {wish.usage}"
    return None if own else f"{wish.certificate} has no certificate of this key"


def _is_new_keystore(wish: Wish) -> bool:
    return wish.is_bundle and reference.is_stored(wish.path)


def _check_keystore(decision: Decision) -> None:
    """A recovery writes PEM, and nothing notices that a PKCS#12 file is lost: so no archived key lives in one."""
    wish = decision.wish
    existing = decision.existing
    if not (existing.facts.container == "pkcs12" if existing else _is_new_keystore(wish)):
        return
    if wish.usage in NONSIGNING:
        raise OptionError(
            f"{wish.key}: a key of the usage {wish.usage} cannot be kept in a PKCS#12 keystore. Keep it in a PEM file "
            "(openssl pkcs12 -nocerts); the playbook archive also archives it from the keystore"
        )
    if decision.action == "replace" or (decision.action == "remove" and not wish.is_bundle):
        raise KeyExists(f"{wish.key}: it is a keystore, and is neither replaced nor removed; rotate replaces its key")
    if decision.action == "create":
        key_bundles.import_keystores().check_password(wish.passphrase)


def _serialize(key: PrivateKey, wish: Wish) -> bytes:
    if not _is_new_keystore(wish):
        return key_file.serialize(key, wish.passphrase)
    keystores = key_bundles.import_keystores()
    alias = os.path.splitext(os.path.basename(wish.path))[0]
    return keystores.write(keystores.Keystore(key, alias), [], wish.passphrase)


def _require_archived_itself(decision: Decision) -> None:
    """Archives are confirmed by key ID, which comes from the public half: the private half must be that key."""
    wish = decision.wish
    if not relies_on_archive(decision):
        return
    try:
        key_file.check_fully(key_bundles.load(decision.present_key.present_file.content, wish.passphrase))
    except KeyUnreadable as error:
        raise HalvesDiffer(
            f"{wish.key}: {error}. This private key is therefore not known to be recoverable, and is neither removed "
            "nor replaced; give destroy_unarchived: true to destroy it permanently"
        ) from error


def _make(decisions: Sequence[Decision]) -> list[_New]:
    keys = generate([(decision.wish.new_algorithm, decision.wish.usage) for decision in decisions])
    contents = _map_all(
        lambda pair: _serialize(pair[0], pair[1].wish),
        list(zip(keys, decisions)),
        any(decision.wish.passphrase for decision in decisions),
    )
    return [
        _New(decision, key, _make_file(decision, content)) for decision, key, content in zip(decisions, keys, contents)
    ]


def _read_back(new: _New) -> tuple[Decision, ExistingKey | None]:
    wish = new.decision.wish
    existing = safe_files.read_existing(wish.path)
    if existing is None or existing.content != new.file.content:
        raise KeyExists(f"{wish.key}: another process has changed the new key already; run again")
    return new.decision, ExistingKey(existing, new.key.facts, wish.passphrase is not None, wish.usage, None)


def _make_file(decision: Decision, content: bytes) -> safe_files.NewFile:
    wish = decision.wish
    old = decision.existing.present_file if decision.existing else None
    protection = choose_next_protection(old, wish.mode, wish.owner, wish.group)
    return safe_files.NewFile(wish.path, content, **protection, inherits=True)


def _map_all(function: Callable[[_Item], _Result], items: Sequence[_Item], passphrases: bool) -> list[_Result]:
    """Apply; with passphrases on every core: they take time, in code that releases the interpreter's lock."""
    if not passphrases:
        return [function(item) for item in items]
    with ThreadPoolExecutor(_platform.count_cores()) as pool:
        return list(pool.map(function, items))
