# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the certificates of recovered keys to files.

- ``certificates_path`` gets all certificates in the key's archive records, newest first, and keeps those that it
  already has. If it contains anything but certificates of its key, it is refused before anything is written.
- ``certificate`` is the file that services read. Unless it exists, it gets the newest certificate and its chain
  (recovered_chains.py). If it is the key's own file, its store writes key and certificates at once. No service
  reads that of a predecessor or successor, so such a key is written, with a warning, even if that file cannot be.
- A key file with neither option gets ``KEY.crt`` with all certificates and their chains, unless its directory still
  has them. That file replaces no other, and the key is written, with a warning, even if that file cannot be.
"""

from __future__ import annotations

import itertools
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from ..._base import messages
from ..._base.errors import FileError, FormatError, OptionError
from ..._base.formats import canonical
from ..._base.fs import file_owners, safe_files
from ..._base.locations.location import KeyLocation, build_predecessor_name
from ..._base.messages import Message
from ..._custody.release import archived_certificates
from ..._pki.keys import pem
from ..._protocol.common import Diff
from ..._protocol.key_recovery import IntoOption, KeyItem
from ..key_access import key_bundles
from ..key_access.key_files import choose_next_protection
from . import recovered_files
from .recovered_chains import ChainFinder

#: Certificates are world-readable. An existing file keeps its own mode.
_CERTIFICATE_FILE_MODE = 0o644


@dataclass(frozen=True)
class CertificatePlan:
    """The certificates of one key, and the files to write.

    Attributes:
        archived: The DER certificates in the key's archive records, newest first.
        files: Each file to write, with the existing file that it replaces, or None.
        bundled: The newest certificate and its chain, if they go into the key's own file.
        restored_path: The missing file that gets the newest certificate and its chain, unless it is the key's own.
        default_file: The new file in the key's directory, if the item names none.
        omission: The message for certificates that cannot be written, and do not stop their key.
    """

    archived: tuple[bytes, ...] = field(default=(), repr=False)
    files: tuple[tuple[safe_files.NewFile, safe_files.ExistingFile | None], ...] = field(default=(), repr=False)
    bundled: tuple[bytes, ...] = field(default=(), repr=False)
    restored_path: str | None = None
    default_file: safe_files.NewFile | None = field(default=None, repr=False)
    omission: Message | None = None

    @property
    def digests(self) -> list[str]:
        """The SHA-256 digest of each archived certificate, newest first."""
        return [canonical.hash_bytes(certificate) for certificate in self.archived]

    @property
    def is_changed(self) -> bool:
        """Whether a certificate file is written."""
        return bool(self.files or self.default_file)


def find_missing_directory(into: IntoOption | None) -> str:
    """Return the directory for recovered keys (option ``into``) if it must be created, or else an empty string.

    Raises:
        OptionError: The path is not absolute.
    """
    if into is None:
        return ""
    if not os.path.isabs(into["folder"]):
        raise OptionError(f"into: {into['folder']!r} is not an absolute path; begin it with /")
    directory = os.path.normpath(into["folder"])
    return "" if os.path.isdir(directory) else directory


def check_target(path: str, options: KeyItem, new_directory: str) -> None:
    """Raise FileError unless a file can be created at ``path`` with the owner and group given in ``options``.

    Args:
        new_directory: A directory that will be created later. For a file in it, only the ownership is checked.
    """
    if new_directory and os.path.dirname(path) == new_directory:
        user_id, group_id = file_owners.find_owner_ids(options["owner"], options["group"])
        file_owners.check_may_chown(user_id, group_id)
    else:
        safe_files.check_target(path, options["owner"], options["group"])


def plan_files(item: KeyItem, archived: tuple[bytes, ...], new_directory: str, chains: ChainFinder) -> CertificatePlan:
    """Return one key's archived certificates, and the certificate files to write.

    Args:
        item: The key's item of the option ``keys``.
        archived: The DER certificates in the key's archive records, newest first.
        new_directory: A directory that will be created later, or an empty string.

    Raises:
        OptionError: A path is not absolute.
        FileError: A file cannot be written, or contains something other than its key's certificates.
    """
    if archived and _needs_default_file(item):
        return _plan_default_file(item, archived, chains)
    plan = _plan_separate_files(_drop_bundled_certificate(item), archived, new_directory, chains)
    if recovered_files.includes_certificate(item) and archived:
        return replace(plan, bundled=tuple(chains.complete(archived[0])))
    return plan


def needs_chain(item: KeyItem) -> bool:
    """Return whether a key's archived certificates would be written with a chain."""
    return bool(item["certificate"]) or recovered_files.includes_certificate(item) or _needs_default_file(item)


def _needs_default_file(item: KeyItem) -> bool:
    """Return whether a key is written to a file, and its options give its certificates none."""
    if item["certificate"] or item["certificates_path"] or recovered_files.includes_certificate(item):
        return False
    return KeyLocation.of_item(item).file is not None


def _plan_default_file(item: KeyItem, archived: tuple[bytes, ...], chains: ChainFinder) -> CertificatePlan:
    """Plan a new file with a key's certificates, each followed by its chain, unless the key's directory has them."""
    paths = _list_default_paths(item)
    if chains.list_existing(os.path.dirname(paths[0])).issuperset(archived):
        return CertificatePlan(archived)
    path = next((path for path in paths if not os.path.lexists(path)), None)
    if path is None:
        return CertificatePlan(archived, omission=_describe_omission(item, FileError(f"{paths[0]} has other content")))

    certificates = dict.fromkeys(itertools.chain.from_iterable(map(chains.complete, archived)))
    content = archived_certificates.encode_pem(certificates)
    # The key's own checks cover the directory and the owner.
    new_file = safe_files.NewFile(path, content, _CERTIFICATE_FILE_MODE, item["owner"], item["group"])
    return CertificatePlan(archived, restored_path=path, default_file=new_file)


def _list_default_paths(item: KeyItem) -> list[str]:
    """Return ``KEY.crt`` with the key's rotation suffix, if any, and then with its short key ID."""
    key_file = KeyLocation.parse(KeyLocation.of_item(item).declared_key)
    base = key_file.without_rotation_suffix
    named_after_key = build_predecessor_name(f"{base}.crt", item["key_id"])
    if KeyLocation.of_item(item).capabilities.holds_key_history:  # the file has several keys
        return [named_after_key]
    return [f"{base}.crt{key_file.text.removeprefix(base)}", named_after_key]


def _describe_omission(item: KeyItem, error: FileError) -> Message:
    """Return the message for a key that is recovered although its certificate cannot be written."""
    cause = f"{item['key']}: this key is recovered without its certificate: {error.cause}"
    return Message("certificate-not-restored", cause, error.remedy, item["key"], item["key_id"])


def _drop_bundled_certificate(item: KeyItem) -> KeyItem:
    """Return a key's options without the certificate's path if the certificate goes into the key file itself."""
    if key_bundles.is_requested(item):
        return {**item, "certificate": None}
    return item


def require_distinct_files(items: Sequence[KeyItem]) -> None:
    """Raise OptionError if a certificate file is named twice, or is also a key file."""
    certificate_paths: list[str] = []
    for item in items:
        certificate_paths.extend(_find_paths(_drop_bundled_certificate(item)).values())
    key_locations = {item["key"] for item in items}

    distinct = key_locations.union(certificate_paths)
    if len(distinct) < len(certificate_paths) + len(key_locations):
        raise OptionError(
            "certificates_path, certificate: a file is named twice; every key needs its own certificate file"
        )


def _find_paths(item: KeyItem) -> dict[str, str]:
    """Return the paths set in a key's options ``certificates_path`` and ``certificate``, by option name."""
    paths = {"certificates_path": item.get("certificates_path"), "certificate": item.get("certificate")}
    return {option: path for option, path in paths.items() if path}


def _plan_separate_files(
    item: KeyItem, archived: tuple[bytes, ...], new_directory: str, chains: ChainFinder
) -> CertificatePlan:
    """Return one key's archived certificates, and the certificate files that must be created or extended."""
    for option, path in _find_paths(item).items():
        if not os.path.isabs(path):
            raise OptionError(f"{option}: {path!r} is not an absolute path; begin it with /")

    files = []
    if item["certificates_path"]:
        existing_file = safe_files.read_existing(item["certificates_path"])
        existing = _parse_existing_certificates(existing_file, item["key_id"])
        desired = archived_certificates.sort_newest_first({*archived, *existing})
        if set(desired) != set(existing):
            files.append(
                _build_certificate_file(item, item["certificates_path"], desired, existing_file, new_directory)
            )

    certificate_path = item.get("certificate")
    plan = CertificatePlan(archived, tuple(files))
    if not (certificate_path and archived):
        return plan
    try:
        if safe_files.read_existing(certificate_path) is not None:
            return plan
        chain = chains.complete(archived[0])
        files.append(_build_certificate_file(item, certificate_path, chain, None, new_directory))
    except FileError as error:
        location = KeyLocation.parse(item["key"])
        if not (location.is_successor or location.is_predecessor(item["key_id"])):
            raise
        return replace(plan, omission=_describe_omission(item, error))
    return CertificatePlan(archived, tuple(files), restored_path=certificate_path)


def _build_certificate_file(
    item: KeyItem,
    path: str,
    certificates: Sequence[bytes],
    existing_file: safe_files.ExistingFile | None,
    new_directory: str,
) -> tuple[safe_files.NewFile, safe_files.ExistingFile | None]:
    """Check that ``path`` can be written, and prepare a PEM file with these DER certificates; nothing is written.

    Return the new file and ``existing_file``, which it replaces (None if there is none). ``item`` has the file's owner
    and group. ``new_directory`` is a directory that will be created later, or an empty string.
    """
    check_target(path, item, new_directory)
    protection = choose_next_protection(
        existing_file, None, item["owner"], item["group"], new_mode=_CERTIFICATE_FILE_MODE, widest=0o777
    )
    new_file = safe_files.NewFile(
        path, archived_certificates.encode_pem(certificates), **protection, needs_attributes=True
    )
    return new_file, existing_file


def _parse_existing_certificates(existing_file: safe_files.ExistingFile | None, key_id: str) -> tuple[bytes, ...]:
    """Return the DER certificates in an existing file; raise FileError if it contains anything but this key's."""
    if existing_file is None:
        return ()
    try:
        return archived_certificates.parse_certificate_file(existing_file.content, key_id, existing_file.path)
    except FormatError as error:
        raise FileError(f"certificates_path: {error}; it is left as it is, so name another file") from error


def read_installed(items: Sequence[KeyItem]) -> dict[str, str]:
    """Return, by key ID, the certificates in each key's file ``certificate`` as PEM, and nothing else of that file."""
    installed = {}
    for item in items:
        path = item.get("certificate")
        if not path:
            continue
        try:
            certificates = pem.read_contents(safe_files.read_file(path), ("CERTIFICATE",))
        except (FileError, FormatError):
            continue  # the status keeps reporting that no run has seen this certificate
        installed[item["key_id"]] = archived_certificates.encode_pem(certificates).decode()
    return installed


def report_omissions(
    certificates: Mapping[str, CertificatePlan], written_keys: Mapping[str, str], chains: ChainFinder
) -> None:
    """Report each certificate that is left out, or restored without a chain that it may need.

    Args:
        written_keys: The location of each key that this run writes, by key ID.
    """
    for key_id, plan in certificates.items():
        if plan.omission:
            messages.report(plan.omission)
        path = written_keys.get(key_id) if plan.bundled else plan.restored_path
        if path is not None:
            chains.report_missing_chain(plan.archived[0], path)


def build_diff(certificates: Mapping[str, CertificatePlan]) -> list[Diff]:
    """Return an Ansible diff for each certificate file to write, which names the key that the file belongs to."""
    diffs: list[Diff] = []
    for key_id, key_certificates in certificates.items():
        files = list(key_certificates.files)
        if key_certificates.default_file:
            files.append((key_certificates.default_file, None))
        for new_file, existing_file in files:
            diffs.append(
                {
                    "before_header": new_file.path,
                    "after_header": new_file.path,
                    "before": {"certificates_of": key_id if existing_file else None},
                    "after": {"certificates_of": key_id},
                }
            )
    return diffs


def write(plan: CertificatePlan) -> None:
    """Write the planned certificate files of one key, each atomically."""
    if not plan.files:
        return
    new_files = [new_file for new_file, _existing_file in plan.files]
    existing_files = [existing_file for _new_file, existing_file in plan.files]
    safe_files.replace_all(new_files, existing_files)


def write_default_file(item: KeyItem, plan: CertificatePlan) -> CertificatePlan:
    """Create a key's planned ``default_file``, and return the plan, with an omission if that has failed."""
    if plan.default_file is None:
        return plan
    try:
        if safe_files.write_new([plan.default_file]) == [True]:
            return plan
        failure = FileError(f"{plan.default_file.path} has other content")
    except FileError as error:
        failure = error
    return CertificatePlan(plan.archived, omission=_describe_omission(item, failure))
