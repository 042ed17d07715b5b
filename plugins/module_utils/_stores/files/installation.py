# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recover keys into new files in the formats of their items. No file is overwritten.

A key gets its usage mark, unless it returns as PKCS#1 or SEC1, which cannot hold one.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

from ..._base import messages, mistaken_secrets
from ..._base.errors import AlgorithmUnavailable, KeyExists, KeyUnreadable, WrongPassphrase
from ..._base.formats import key_file_formats
from ..._base.fs import safe_files
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._base.model import KeyFacts
from ..._base.remedies import offer
from ..._lifecycle.key_access import key_bundles
from ..._lifecycle.key_access.key_files import load_validated, read_facts, read_mode
from ..._lifecycle.recovery import recovered_certificates, recovered_files
from ..._lifecycle.recovery.store import InstallingStore, KeyToInstall
from ..._pki.keys import file as key_file
from ..._pki.keys import pem, reference
from ..._protocol.key_recovery import KeyItem


class FileTargets(InstallingStore):
    """The items of ``keys`` that are recovered into key files."""

    def is_installed(self, item: KeyItem, new_directory: str) -> bool:
        """Return whether the file has the key, intact; or else check that the file can be created."""
        path = recovered_files.read_path(item)
        existing = _validate_existing_key(path, item["passphrase"])
        if existing is None:
            mistaken_secrets.check_new_secret("passphrase", item["passphrase"])
            recovered_certificates.check_target(path, item, new_directory)
            return False
        if existing.key_id != item["key_id"]:
            remedy = offer("give another path", "correct")
            raise KeyExists(
                f"{path} holds another key ({existing.key_id[:16]}...), which is not overwritten",
                remedy
                + ". With the playbook recover, set keyops_recover_into: {folder: DIRECTORY}. If the recovery request "
                "names this path, move the file away instead, or request the key to another path",
            )
        return True

    def install(self, keys: Sequence[KeyToInstall]) -> None:
        """Write each key to a new file, together with its newest certificate if its item asks for that."""
        recovered_files.write_new([_build_file(key) for key in keys])
        for key in keys:
            if key.item["format"] in key_file_formats.WITH_CERTIFICATE and not key.certificates:
                cause = f"{key.item['key']} was written without a certificate, because the archive has none of this key"
                messages.report(Message("recovered-without-certificate", cause, place=key.item["key"]))


def _build_file(key: KeyToInstall) -> safe_files.NewFile:
    item = key.item
    path = reference.find_file(item["key"])
    return safe_files.NewFile(path, _encode(key), read_mode(item["mode"]), item["owner"], item["group"])


def _encode(key: KeyToInstall) -> bytes:
    """Return the content of a key's file, encrypted with its item's passphrase."""
    item = key.item
    file_format = _choose_format(key)
    marked = key_file.bind_usage(key.plaintext, key.recovered.record.usage)
    if file_format == key_file_formats.PKCS12:
        keystores = key_bundles.import_keystores()
        alias = key_file_formats.choose_alias(item["key"], item.get("alias"), key.form)
        profile = key_file_formats.choose_profile(item.get("profile"), key.form)
        return keystores.write(keystores.Keystore(marked, alias, profile=profile), key.certificates, item["passphrase"])

    if not _is_written_traditional(key, file_format):
        content = key_file.serialize(marked, item["passphrase"])
    elif file_format == key_file_formats.DER:
        return key_file.serialize_traditional_der(key.plaintext)
    else:
        content = key_file.serialize_traditional_pem(key.plaintext, item["passphrase"])
    if file_format == key_file_formats.DER:
        return pem.read_private_key_block(content).content
    if file_format == key_file_formats.COMBINED:
        return key_bundles.replace_contents(content, content, key.certificates, item["passphrase"])
    return content


def _find_former_encoding(key: KeyToInstall) -> str | None:
    """Return a key's noted encoding, if it returns to that path, becomes that path's old key, or has a format."""
    if key.form is None:
        return None
    destination = KeyLocation.of_item(key.item)
    paths = {os.path.normpath(destination.text), os.path.normpath(destination.without_rotation_suffix)}
    if key_bundles.choose_format(key.item) or os.path.normpath(key.form["place"]) in paths:
        return key.form["encoding"]
    return None


def _choose_format(key: KeyToInstall) -> str | None:
    """Return the item's format. Without one, a key that was in DER is so again."""
    was_der = _find_former_encoding(key) in (key_file_formats.DER, key_file_formats.TRADITIONAL_DER)
    return key_bundles.choose_format(key.item) or (key_file_formats.DER if was_der else None)


def _is_written_traditional(key: KeyToInstall, file_format: str | None) -> bool:
    """Return whether a key is PKCS#1 or SEC1. Their encryption is weak, and only PEM has it, so the item must agree."""
    traditional = (key_file_formats.TRADITIONAL_DER, key_file_formats.TRADITIONAL_PEM)
    has_that_form = key.plaintext.facts.algorithm.startswith(("rsa-", "ec-"))
    if _find_former_encoding(key) not in traditional or not has_that_form:
        return False
    accepts_encryption = key.item.get("profile") == key_file_formats.LEGACY and file_format != key_file_formats.DER
    return accepts_encryption or not key.item["passphrase"]


def _validate_existing_key(path: str, passphrase: str | None) -> KeyFacts | None:
    """Validate the private key in a file and return its public facts, or None if the file does not exist.

    Raises:
        KeyUnreadable: The key is damaged. Even if its public key is intact, the archived key is still needed.
    """
    try:
        existing = read_facts(path, passphrase)
        if existing is not None:
            load_validated(path, passphrase)
        return existing
    except (WrongPassphrase, AlgorithmUnavailable):
        raise
    except KeyUnreadable as error:
        raise KeyUnreadable(f"{error.cause}. The file is not overwritten; move the file away and run again") from error
