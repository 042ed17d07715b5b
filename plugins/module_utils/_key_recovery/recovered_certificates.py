# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The certificates of recovered keys, in files beside each key.

- ``certificates_path`` gets all certificates that the records have, newest first. The file keeps those that it has. One
  that holds anything else than certificates of its key is refused before anything is written.
- ``certificate`` is the file that services read: it gets the newest certificate, unless the file exists. If it is
  the key's own file, key_recovery.py writes both at once.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_owners, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import choose_next_protection
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_recovery import IntoOption, KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import archived_certificates

#: Everybody may read certificates. An existing file keeps its own mode.
_MODE = 0o644


@dataclass(frozen=True)
class Certificates:
    """The certificates of one key, and their files.

    Attributes:
        known: DER of those that the records have, newest first.
        files: to be written, each with what is at its place, or None.
    """

    known: tuple[bytes, ...] = field(default=(), repr=False)
    files: tuple[tuple[safe_files.NewFile, safe_files.ExistingFile | None], ...] = field(default=(), repr=False)

    @property
    def digests(self) -> list[str]:
        """SHA-256 of each, newest first."""
        return [canonical.hash_bytes(certificate) for certificate in self.known]


def find_missing_folder(into: IntoOption | None) -> str:
    """The folder that ``into`` names, when it has to be made; otherwise an empty text.

    Raises:
        OptionError: when it is no absolute path.
    """
    if into is None:
        return ""
    if not os.path.isabs(into["folder"]):
        raise OptionError(f"into: {into['folder']!r} is not an absolute path; begin it with /")
    directory = os.path.normpath(into["folder"])
    return "" if os.path.isdir(directory) else directory


def check_target(path: str, options: KeyItem, new_directory: str) -> None:
    """Raise FileError unless the file can be created; of a folder that is still to be made, only the owner counts."""
    if new_directory and os.path.dirname(path) == new_directory:
        user_id, group_id = file_owners.find_owner_ids(options["owner"], options["group"])
        file_owners.check_may_give(user_id, group_id)
    else:
        safe_files.check_target(path, options["owner"], options["group"])


def gather(
    items: Sequence[KeyItem], records: Mapping[str, Sequence[Record]], new_directory: str
) -> dict[str, Certificates]:
    """By key ID, what there is and what is to be written.

    Args:
        items: of ``keys``.
        records: by key ID, the revisions that parse.

    Raises:
        OptionError: a file is named that two keys would share, or a path that is not absolute.
        FileError: one cannot be written, or holds something else.
    """
    items = [_drop_bundled_certificate(item) for item in items]
    _require_distinct_files(items)

    by_key_id = {}
    for item in items:
        key_id = item["key_id"]
        by_key_id[key_id] = _gather_for_key(item, records.get(key_id, ()), new_directory)
    return by_key_id


def _drop_bundled_certificate(item: KeyItem) -> KeyItem:
    """Return the item without its option ``certificate`` if that names the key's own file."""
    if key_bundles.is_wanted(item):
        return {**item, "certificate": None}
    return item


def _require_distinct_files(items: Sequence[KeyItem]) -> None:
    """Raise OptionError if a certificate file is named twice, or is also a key file."""
    certificate_paths: list[str] = []
    for item in items:
        certificate_paths.extend(_find_paths(item).values())
    key_locations = {item["key"] for item in items}

    distinct = key_locations.union(certificate_paths)
    if len(distinct) < len(certificate_paths) + len(key_locations):
        raise OptionError(
            "certificates_path, certificate: a file is named twice; every key needs its own certificate file"
        )


def _find_paths(item: KeyItem) -> dict[str, str]:
    """Return the paths of the item's certificate files, by option."""
    paths = {"certificates_path": item.get("certificates_path"), "certificate": item.get("certificate")}
    return {option: path for option, path in paths.items() if path}


def _gather_for_key(item: KeyItem, records: Sequence[Record], new_directory: str) -> Certificates:
    archived = archived_certificates.list_of_key(records, item["key_id"])
    for option, path in _find_paths(item).items():
        if not os.path.isabs(path):
            raise OptionError(f"{option}: {path!r} is not an absolute path; begin it with /")

    files = []
    if item["certificates_path"]:
        existing_file = safe_files.read_existing(item["certificates_path"])
        existing = _read(existing_file, item["key_id"])
        desired = archived_certificates.sort_newest_first({*archived, *existing})
        if set(desired) != set(existing):
            files.append(_make_file(item, item["certificates_path"], desired, existing_file, new_directory))

    certificate_path = item.get("certificate")
    if certificate_path and archived and safe_files.read_existing(certificate_path) is None:
        files.append(_make_file(item, certificate_path, archived[:1], None, new_directory))
    return Certificates(archived, tuple(files))


def _make_file(
    item: KeyItem,
    path: str,
    certificates: Sequence[bytes],
    existing_file: safe_files.ExistingFile | None,
    new_directory: str,
) -> tuple[safe_files.NewFile, safe_files.ExistingFile | None]:
    check_target(path, item, new_directory)
    protection = choose_next_protection(existing_file, None, item["owner"], item["group"], new_mode=_MODE, widest=0o777)
    new_file = safe_files.NewFile(path, archived_certificates.as_pem(certificates), **protection, inherits=True)
    return new_file, existing_file


def _read(existing_file: safe_files.ExistingFile | None, key_id: str) -> tuple[bytes, ...]:
    if existing_file is None:
        return ()
    try:
        return archived_certificates.in_file(existing_file.content, key_id, existing_file.path)
    except FormatError as error:
        raise FileError(f"certificates_path: {error}; it is left as it is, so name another file") from error


def diff(certificates: Mapping[str, Certificates]) -> list[Diff]:
    """Per file that is written, whose certificates it gets."""
    diffs: list[Diff] = []
    for key_id, key_certificates in certificates.items():
        for new_file, existing_file in key_certificates.files:
            diffs.append(
                {
                    "before_header": new_file.path,
                    "after_header": new_file.path,
                    "before": {"certificates_of": key_id if existing_file else None},
                    "after": {"certificates_of": key_id},
                }
            )
    return diffs


def write(certificates: Mapping[str, Certificates]) -> None:
    """Write what is to be written, each file whole and at once."""
    new_files = []
    existing_files = []
    for key_certificates in certificates.values():
        for new_file, existing_file in key_certificates.files:
            new_files.append(new_file)
            existing_files.append(existing_file)
    safe_files.replace_all(new_files, existing_files)
