# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the Ed25519 keys on this host from which X25519 keys were converted (_pki/keys/curve25519.py).

A converted key is rarely stored with its original, so the accounts' ``.ssh`` directories and the private host keys are
read in addition to the usual evidence. OpenSSH stores the public key unencrypted, so no passphrase is needed.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import replace

from ..._base.errors import KeyUnreadable
from ..keys import curve25519
from ..keys import file as key_file
from . import ssh, untrusted_files
from .key_evidence import Evidence

_MAX_FILES_PER_DIRECTORY = 1000


def add_originals(
    all_evidence: Sequence[Evidence], ssh_keys: ssh.SshKeys, ssh_paths: ssh.SshPaths, problems: list[str]
) -> list[Evidence]:
    """Return the evidence of a task's keys, with ``converted_from`` set. Add read errors to ``problems``."""
    sources_by_key_id: dict[str, list[str]] = {}
    for path, data in untrusted_files.read_existing_files(_list_ssh_files(ssh_paths, problems), ssh.MAX_SIZE, problems):
        for key_id in _read_key_ids(data):
            sources_by_key_id.setdefault(key_id, []).append(untrusted_files.format_path(path))

    for evidence in all_evidence:
        key_id = evidence.facts.key_id
        sources_by_key_id.setdefault(key_id, [f"the key {key_id[:16]}"])
        for certificate in evidence.named + evidence.nearby:
            sources_by_key_id.setdefault(certificate.key_id, []).append(certificate.source)

    results = []
    for evidence in all_evidence:
        sources: list[str] = []
        for original_id in curve25519.list_original_ids(evidence.facts.public_key):
            sources += sources_by_key_id.get(original_id, ())
        if evidence.facts.algorithm == "x25519":
            # SSH has no X25519 keys, so an entry with the same secret is the original.
            sources += ssh_keys.paths.get(evidence.facts.key_id, ())
        results.append(replace(evidence, converted_from=tuple(dict.fromkeys(sources))))
    return results


def _list_ssh_files(ssh_paths: ssh.SshPaths, problems: list[str]) -> Iterator[str]:
    """Yield the key files of sshd, and the files in each account's ``.ssh`` directory."""
    for path in _list_files(ssh_paths.directory, problems):
        if "key" in os.path.basename(path):
            yield path
    for directory in ssh.expand_for_accounts([".ssh"], ssh_paths, problems):
        yield from _list_files(directory, problems)


def _list_files(directory: str, problems: list[str]) -> Iterator[str]:
    """Yield a directory's regular files, except unreadable private keys that have a ``.pub`` file."""
    names = untrusted_files.list_directory(directory, problems)
    if len(names) > _MAX_FILES_PER_DIRECTORY:
        source = untrusted_files.format_path(directory)
        problems.append(f"{source}: only the first {_MAX_FILES_PER_DIRECTORY} files were looked at")
    for name in names[:_MAX_FILES_PER_DIRECTORY]:
        path = os.path.join(directory, name)
        if os.path.isfile(path) and (os.access(path, os.R_OK) or f"{name}.pub" not in names):
            yield path


def _read_key_ids(data: bytes) -> list[str]:
    """Return the ID of the private key in a file, or else those of its SSH public keys."""
    try:
        return [key_file.read_facts(data).key_id]
    except KeyUnreadable:
        return ssh.read_key_ids(data)
