# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan and write the files ``leaf``, ``chain`` and ``fullchain``, which are copies of a key's certificates."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ..._base import messages
from ..._base.errors import FileError, OptionError
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._base.remedies import Remedy
from ..._pki.keys import pem
from ..._pki.keys.identity import key_id_of_certificate
from ..._protocol import key_services as protocol
from ..._protocol.common import Diff
from ..key_access.key_files import choose_next_protection
from . import certificate_files, in_place, installed_certificates
from .certificate_files import CertificateFile

_COPY_OPTIONS: Final = ("leaf", "chain", "fullchain")
_MODE = 0o644


@dataclass(frozen=True)
class CopyUpdate:
    """A certificate copy to write, the file that it replaces, and the ID of the key that it is for."""

    new: safe_files.NewFile
    old: CertificateFile | None
    key_id: str


def build_diff(copy: CopyUpdate) -> Diff:
    """Return the Ansible diff for a leaf, chain or fullchain file."""
    return {
        "before_header": copy.new.path,
        "after_header": copy.new.path,
        "before": copy.old.text if copy.old else "",
        "after": copy.new.content.decode(),
    }


def count_paths(items: Sequence[protocol.KeyItem]) -> Counter[str]:
    """Return, by real path, how often the items name a file as a key, a certificate or a copy."""
    counts: Counter[str] = Counter()
    for item in items:
        for path in (item["key"], item["certificate"], *_list_copy_paths(item).values()):
            if path:
                counts[os.path.realpath(path)] += 1
    return counts


def check_paths(item: protocol.KeyItem, path_counts: Mapping[str, int]) -> None:
    """Raise OptionError unless each leaf, chain and fullchain file has a certificate and a unique absolute path."""
    for option, path in _list_copy_paths(item).items():
        if not item["certificate"]:
            raise OptionError(f"{item['key']}: {option}: is copied from certificate, which is missing; give its path")
        if not os.path.isabs(path) or path_counts[os.path.realpath(path)] > 1:
            raise OptionError(
                f"{item['key']}: {option}: {path} must be an absolute path that is not used for another file"
            )


def _list_copy_paths(item: protocol.KeyItem) -> dict[str, str]:
    """Return the paths that a key's options ``leaf``, ``chain`` and ``fullchain`` give, by option name."""
    paths: dict[str, str] = {}
    for option in _COPY_OPTIONS:
        path = item[option]
        if path:
            paths[option] = path
    return paths


def plan_copies(item: protocol.KeyItem, ders: list[bytes]) -> tuple[CopyUpdate, ...]:
    """Return the leaf, chain and fullchain files to write for a key's DER certificates (``ders``, leaf first)."""
    paths = _list_copy_paths(item)
    old_files = {}
    existing: dict[str, list[bytes]] = {option: [] for option in _COPY_OPTIONS}
    for option, path in paths.items():
        file = _read_copy(path)
        old_files[option] = file
        if file:
            existing[option] = [certificate.der for certificate in file.certificates]

    chain = _choose_chain(ders, existing)
    desired = {"leaf": ders[:1], "chain": chain, "fullchain": ders[:1] + chain}
    if "chain" in paths and not chain:
        messages.report(_explain_missing_chain(item, ders[0], is_outdated=bool(existing["chain"])))

    copies = []
    for option, file in old_files.items():
        if desired[option] and desired[option] != existing[option]:
            safe_files.check_target(paths[option])
            content = b"".join(pem.write("CERTIFICATE", der) for der in desired[option])
            protection = choose_next_protection(file.file if file else None, None, None, None, _MODE, _MODE)
            new = safe_files.NewFile(paths[option], content, **protection, needs_attributes=True)
            copies.append(CopyUpdate(new, file, key_id_of_certificate(ders[0])))
    return tuple(copies)


def _explain_missing_chain(item: protocol.KeyItem, leaf: bytes, is_outdated: bool) -> Message:
    """Return why ``chain`` is not written. ``is_outdated`` is whether that file has another certificate's chain."""
    # Not at the top: most certificates come with their chain.
    from ..._pki.keys import root_certificates

    cause = f"{item['chain']}: not written, because {item['certificate']} has no chain"
    if root_certificates.is_root(leaf) and not is_outdated:
        return Message("no-chain-to-copy", cause, place=item["key"])
    remedy = Remedy(
        f"Append the certificates of its CAs to {item['certificate']}. If it is self-signed or a root has issued it, "
        "remove chain from its item"
    )
    return Message("chain-not-written", cause, remedy, place=item["key"])


def _choose_chain(ders: list[bytes], existing: dict[str, list[bytes]]) -> list[bytes]:
    """Return the CA certificates after the leaf in ``ders``, or else the ``existing`` ones: CAs may not resend them."""
    if len(ders) > 1:
        return ders[1:]
    # Not at the top: most certificates come with their chain.
    from . import kept_chains

    for old_chain in (existing["chain"], existing["fullchain"][1:]):
        chain = kept_chains.complete_chain(ders, old_chain)[1:]
        if chain:
            return chain
    return []


def _read_copy(path: str) -> CertificateFile | None:
    """Read a leaf or chain file, if it exists. Raise FileError if it is a link or has more than certificates."""
    file = certificate_files.read(path)
    if file is None:
        return None
    content = file.file.content
    has_other_content = any(piece.label not in pem.CERTIFICATE for piece in pem.split(content))
    if os.path.islink(path) or has_other_content or (content.strip() and not file.certificates):
        raise FileError(
            f"{path}: it is a link or holds more than certificates, and is not overwritten; give another path"
        )
    return file


def write(copies: Sequence[CopyUpdate], state_dir: str) -> None:
    """Back up the files that the copies replace, and write the copies."""
    if not copies:
        return
    backups = []
    replacements = []
    for copy in copies:
        backups.extend(installed_certificates.build_backup_files(state_dir, copy.old))
        replacements.append(in_place.Replacement(copy.new, copy.old.file if copy.old else None, copy.key_id))
    installed_certificates.store(backups)
    in_place.replace_all(replacements, state_dir)
