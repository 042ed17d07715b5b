# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and seal keys in files: PEM, DER and PKCS#12."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

from ..._base.errors import KeyNotFound, KeyopsError, OptionError, StateError
from ..._base.locations.location import KeyLocation, build_predecessor_name, build_rotation_base
from ..._base.model import KeyFacts
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._lifecycle.archiving.store import SealingJob, SealingStore
from ..._lifecycle.key_access import unreadable_old_keys
from ..._lifecycle.key_access.key_files import explain_passphrase_change
from ..._lifecycle.key_access.key_reader import KeyReader
from ..._pki.keys import reference
from ..._pki.usage.directory_certificates import Findings
from ..._protocol.key_archive import KeyItem, RelayedKey

_PREDECESSOR_NAME = re.compile(r"(.+)\.[0-9a-f]{16}")


class KeyFiles(SealingStore):
    """The key files of one call. Each PKCS#12 file is decrypted once, and each directory is listed once."""

    def __init__(self) -> None:
        self._reader = KeyReader()
        self._old_key_reader = KeyReader()  # its files are no evidence for the task's keys
        self._directories: dict[str, dict[str, list[str]]] = {}

    def examine_key(self, item: KeyItem, missing_ok: bool) -> KeyFacts | None:
        """Return a key's public facts, without validating the private key."""
        if item["pin"] is not None:
            raise OptionError(f"pin: {item['key']} is a key file, which may have a passphrase: give passphrase")
        facts = self._reader.read_facts(KeyLocation.of_item(item).text, item["passphrase"])
        if facts is not None or missing_ok:
            return facts
        if reference.is_pkcs12(item["key"]):
            raise KeyNotFound(f"{item['key']}: there is no such file; remove it from keys if it is already archived")
        remedy = offer(f"generate it with private_key or {APPLY.playbook}", "run", playbook="apply")
        if "*" in item["key"]:
            pattern = offer("If that is meant as a pattern, give its directory as key and the rest as match", "correct")
            raise KeyNotFound(f"{item['key']}: there is no key", pattern + ". Otherwise " + remedy)
        raise KeyNotFound(f"{item['key']}: there is no key", remedy)

    def examine_certificates(self) -> Findings:
        """Return the certificates in the PKCS#12 files that were decrypted, and the digests of these files."""
        return Findings(tuple(self._reader.certificates), opened=frozenset(self._reader.decrypted_digests))

    def seal(self, job: SealingJob) -> RelayedKey:
        """Load and validate a key, check that it is unchanged, and encrypt it for the archive."""
        # Imported here, so that a host whose keys are all archived loads no sealing code.
        from ..._lifecycle.archiving import key_sealing

        key, private_key = self._reader.load_validated(KeyLocation.of_item(job.item).text, job.item["passphrase"])
        if key.facts.key_id != job.key_id:
            raise StateError(f"{job.item['key']} was replaced while it was being archived: run again")
        return key_sealing.seal_loaded_key(key, private_key, job.usage, job.key_owner, job.groups, job.challenge)

    def load_unsealable_key(self, item: KeyItem) -> object:
        """Load and validate a key."""
        _key, private_key = self._reader.load_validated(item["key"], item["passphrase"])
        return private_key

    def examine_predecessors(self, item: KeyItem) -> Iterator[tuple[str, str]]:
        """Yield the path and ID of each key that rotation left next to this key or in its ``rotation_dir``."""
        if reference.is_pkcs12(item["key"]):
            return
        stems = [build_rotation_base(item["key"], directory) for directory in (None, item.get("rotation_dir"))]
        for stem in dict.fromkeys(stems):
            for path in self._list_directory(os.path.dirname(stem)).get(stem, ()):
                try:
                    with explain_passphrase_change(item["passphrase"]):
                        facts = self._old_key_reader.read_facts(path, item["passphrase"])
                except KeyopsError as error:
                    unreadable_old_keys.report(path, item["key"], error)
                    continue
                if facts is not None and path == build_predecessor_name(stem, facts.key_id):
                    yield path, facts.key_id

    def _list_directory(self, directory: str) -> dict[str, list[str]]:
        """Return a directory's files with a key ID suffix (old, rotated keys), by their path without that suffix."""
        if directory in self._directories:
            return self._directories[directory]

        by_stem: dict[str, list[str]] = {}
        if os.path.isdir(directory):
            for name in sorted(os.listdir(directory)):
                if match := _PREDECESSOR_NAME.fullmatch(name):
                    stem = os.path.join(directory, match[1])
                    by_stem.setdefault(stem, []).append(os.path.join(directory, name))
        self._directories[directory] = by_stem
        return by_stem
