# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the host search of private_key_info, and build the return values other than the keys.

Rows are compact and their number is limited, because every host's result passes through the controller's memory. If
there are more certificates than ``max_results``, those whose private key was found come first, because the audit
evaluates them.
"""

from __future__ import annotations

import base64
import datetime
import functools
import grp
import os
import pwd
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from ..._base import fips
from ..._base.errors import FormatError, OptionError
from ..._pki.discovery import describe, search
from ..._pki.discovery.found_keys import MAX_PUBLIC_KEY_BYTES
from ..._pki.discovery.search import FileInfo, Inventory, LocatedCertificate, LocatedEntry
from ..._pki.keys import certificate_parts, identity
from ..._pki.usage import directory_certificates, ssh, untrusted_files, usages, vouched_certificates
from ..._pki.usage.directory_walk import Limits
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol import private_key_info as protocol
from ..._protocol.descriptions import CertificateDescription

#: The size in bytes of the largest certificate or CSR whose content is returned.
_MAX_CONTENT_BYTES = 32 * 1024
#: A file with this many root certificates is a trust store, such as that of the operating system.
_MIN_ROOTS_IN_TRUST_STORE = 20
#: The documented default password of Java keystores, which is not a secret.
JAVA_PASSPHRASE = "changeit"  # noqa: S105


@dataclass(frozen=True)
class SearchResult:
    """The result of a host search, with the options that control how it is returned.

    Attributes:
        inventory: Everything that was found.
        findings: The certificates and CSRs, as usage evidence.
        max_results: The maximum number of returned rows of each kind.
        with_contents: Whether the DER of certificates and CSRs is returned.
        seconds: The duration of the search.
        real_paths: For each single file that was to be searched, its path without links.
    """

    inventory: Inventory
    findings: directory_certificates.Findings
    max_results: int
    with_contents: bool
    seconds: float
    real_paths: dict[str, str]


def run(options: protocol.SearchOptions | None, ssh_paths: ssh.SshPaths, state_dir: str) -> SearchResult | None:
    """Search the host for keys and certificates as the option ``search`` specifies; return None without the option.

    Raises:
        OptionError: A path is not a directory, a limit is not positive, or an exclusion is neither an absolute path
            nor a file name.
    """
    if options is None:
        return None
    for limit in ("max_files", "max_seconds", "max_results"):
        if options[limit] < 1:
            raise OptionError(f"search.{limit}: must be at least 1")

    directories, missing_messages = _select_directories(options)
    passphrases = [entry["passphrase"] for entry in options["passphrases"]]
    if options.get("propose"):
        passphrases += [JAVA_PASSPHRASE, ""]  # An empty password is recognized, to advise setting one.

    real_paths = {path: os.path.realpath(path) for path in options.get("_files") or ()}

    start = time.monotonic()
    deadline = start + options["max_seconds"]
    spec = search.SearchSpec(
        paths=tuple(directories),
        limits=Limits(options["one_file_system"], options["max_files"], deadline),
        max_results=options["max_results"],
        passphrases=tuple(passphrases),
        ssh=ssh_paths,
        recursive=options["recursive"],
        exclude=tuple(options["exclude"]),
        files=frozenset(real_paths.values()),
        state_dir=os.path.realpath(state_dir),
    )
    inventory = search.run(spec)

    certificates_and_csrs = inventory.certificates + inventory.csrs
    findings = directory_certificates.Findings(
        tuple(found.facts for found in certificates_and_csrs),
        not_looked_at=(*missing_messages, *inventory.not_looked_at),
        searched_directories=inventory.searched_directories,
    )
    seconds = time.monotonic() - start
    return SearchResult(inventory, findings, options["max_results"], options["contents"], seconds, real_paths)


def _select_directories(options: protocol.SearchOptions) -> tuple[list[str], list[str]]:
    """Validate ``search.paths``; return the directories to search, and messages about paths that are skipped."""
    paths = options["paths"]
    missing_paths = options["missing_paths"]
    directories = [path for path in paths if missing_paths == "fail" or os.path.isdir(path)]
    relative_paths = [path for path in paths if not os.path.isabs(path)]
    directory_certificates.check_directories(directories + relative_paths, "search.paths")

    messages = []
    for path in paths:
        if path in directories:
            continue
        # A path that exists but is not a directory, such as a dangling link, is always reported.
        if missing_paths == "tell" or os.path.lexists(path):
            messages.append(f"{untrusted_files.format_path(path)}: {directory_certificates.NOT_A_DIRECTORY}")
    return directories, messages


def build_return_values(searched: SearchResult | None) -> protocol.ReturnValues:
    """Return the certificates, CSRs, authorized_keys entries, public keys and statistics of a search, if one ran."""
    if searched is None:
        return {}

    inventory = searched.inventory
    found_key_ids = {found.key.facts.key_id for found in inventory.keys if found.key.facts}
    certificates, omitted_certificates = _limit_certificates(
        inventory.certificates, found_key_ids, searched.max_results
    )
    csrs, omitted_csrs = _limit_certificates(inventory.csrs, found_key_ids, searched.max_results)

    public_keys: dict[str, str] = {}  # filled while the rows are built
    certificate_rows = [
        _build_certificate_row(found, public_keys, found_key_ids, searched.with_contents) for found in certificates
    ]
    if searched.with_contents:
        _add_audit_members(certificate_rows, certificates, found_key_ids)
    csr_rows = [_build_csr_row(found, public_keys, found_key_ids, searched.with_contents) for found in csrs]
    entry_rows = [_build_authorized_key_row(found, public_keys, found_key_ids) for found in inventory.entries]
    values: protocol.ReturnValues = {
        "certificates": certificate_rows,
        "certificate_requests": csr_rows,
        "authorized_keys": entry_rows,
        "public_keys": public_keys,
        "fips_mode": _detect_fips_mode(),
        "searched": {
            "files": inventory.files,
            "folders": inventory.directories,
            "seconds": round(searched.seconds, 2),
            "complete": inventory.complete and not omitted_certificates and not omitted_csrs,
        },
    }
    if searched.real_paths:
        values["_real_paths"] = {path: untrusted_files.format_path(real) for path, real in searched.real_paths.items()}
    return values


def _detect_fips_mode() -> str:
    if fips.is_enabled():
        return protocol.FIPS_ENABLED
    return protocol.FIPS_BYPASSED if fips.is_enabled_on_system() else protocol.FIPS_DISABLED


def explain_omitted_rows(searched: SearchResult) -> list[str]:
    """Return a message if ``search.max_results`` omits certificates or CSRs from the result."""
    omitted_certificates = max(len(searched.inventory.certificates) - searched.max_results, 0)
    omitted_csrs = max(len(searched.inventory.csrs) - searched.max_results, 0)
    omitted = omitted_certificates + omitted_csrs
    if not omitted:
        return []
    return [f"{omitted} more certificates and CSRs: not returned, because of search.max_results"]


def _limit_certificates(
    certificates: Sequence[LocatedCertificate], found_key_ids: set[str], limit: int
) -> tuple[Sequence[LocatedCertificate], int]:
    """Return at most ``limit`` certificates, preferring those whose private key was found, and the number omitted."""
    omitted = max(len(certificates) - limit, 0)
    if omitted:
        certificates = sorted(certificates, key=lambda found: found.facts.key_id not in found_key_ids)
    return certificates[:limit], omitted


def _build_certificate_row(
    found: LocatedCertificate, public_keys: dict[str, str], found_key_ids: set[str], with_content: bool
) -> protocol.CertificateRow:
    """Return one entry of the module's return value ``certificates``: a found certificate's paths and details.

    Its public key is added to ``public_keys``, unless its private key was found too (``found_key_ids``).
    ``with_content`` includes the DER in Base64, except for root certificates.
    """
    facts = found.facts
    description = describe.describe_certificate(facts)
    public_key = certificate_parts.read(facts.der, tolerant=True).public_key
    _collect_public_key(public_key, facts.key_id, public_keys, found_key_ids)

    paths = [untrusted_files.format_path(path) for path in found.paths]
    # Most certificates on a host are roots. Their content is not needed: a chain ends at a root on the controller.
    content = None
    if with_content and not _is_root(description):
        content = _encode_content(facts)
    return {"paths": paths, "more_paths": found.more_paths, **description, "content": content}


def _is_root(certificate: CertificateDescription) -> bool:
    return certificate["ca"] and certificate["self_signed"]


def _add_audit_members(
    rows: Sequence[protocol.CertificateRow], certificates: Sequence[LocatedCertificate], found_key_ids: set[str]
) -> None:
    """Add to the rows of certificates what the audit needs to ignore one, or to freeze the key of a root.

    A root proves that its key signs only by an explicit signing bit, because applications write CA:TRUE into the
    certificates of their decryption keys. The roots in trust stores are left out unless their key is on this host:
    there are so many that they would multiply the size of the result.
    """
    root_counts: Counter[str] = Counter()
    for row in rows:
        if _is_root(row):
            root_counts.update(row["paths"])

    for row, found in zip(rows, certificates):
        vouching_entries = vouched_certificates.read_covering_entries(found.facts)
        if vouching_entries:
            row["_vouching_entries"] = list(vouching_entries)

        has_signing_bit = any(bit not in usages.NONSIGNING_BITS for bit in found.facts.key_usage or ())
        if not _is_root(row) or not has_signing_bit:
            continue
        is_in_trust_store = any(root_counts[path] >= _MIN_ROOTS_IN_TRUST_STORE for path in row["paths"])
        if found.facts.key_id in found_key_ids or not is_in_trust_store:
            row["_root_content"] = _encode_content(found.facts)


def _build_csr_row(
    found: LocatedCertificate, public_keys: dict[str, str], found_key_ids: set[str], with_content: bool
) -> protocol.RequestRow:
    """Return one entry of the module's return value ``certificate_requests``: a found CSR's paths and details.

    Its public key is added to ``public_keys``, unless its private key was found too (``found_key_ids``).
    ``with_content`` includes the DER in Base64.
    """
    facts = found.facts
    description = describe.describe_csr(facts)
    public_key = certificate_parts.read(facts.der, tolerant=True).public_key
    _collect_public_key(public_key, facts.key_id, public_keys, found_key_ids)

    paths = [untrusted_files.format_path(path) for path in found.paths]
    content = _encode_content(facts) if with_content else None
    return {"paths": paths, "more_paths": found.more_paths, **description, "content": content}


def _encode_content(facts: CertificateFacts) -> str | None:
    """Return the DER of a certificate or CSR in Base64, or None if it contains a secret or is too large."""
    if facts.has_challenge_password or len(facts.der) > _MAX_CONTENT_BYTES:
        return None
    return base64.b64encode(facts.der).decode("ascii")


def _collect_public_key(public_key: bytes, key_id: str, public_keys: dict[str, str], found_key_ids: set[str]) -> None:
    """Add a public key in Base64 to the module's return value ``public_keys``, unless it is too large.

    Keys in ``found_key_ids`` are skipped: their private key was found, and is reported with its public key.
    """
    if key_id not in found_key_ids and key_id not in public_keys and len(public_key) <= MAX_PUBLIC_KEY_BYTES:
        public_keys[key_id] = base64.b64encode(public_key).decode("ascii")


def _build_authorized_key_row(
    found: LocatedEntry, public_keys: dict[str, str], found_key_ids: set[str]
) -> protocol.AuthorizedKeyRow:
    """Return one entry of the module's return value ``authorized_keys``: the file, line and key of an SSH entry.

    Its public key is added to ``public_keys``, unless its private key was found too (``found_key_ids``).
    """
    entry = found.entry
    key_id = None
    algorithm = None
    if entry.public_key is not None:
        key_id, algorithm = _identify_public_key(entry.public_key)
        if key_id is not None:
            _collect_public_key(entry.public_key, key_id, public_keys, found_key_ids)

    return {
        "path": untrusted_files.format_path(found.file_info.path),
        "line": entry.line,
        "type": entry.key_type,
        "key_id": key_id,
        "algorithm": algorithm,
        "options": list(entry.options),
        "mode": format_mode(found.file_info),
        "owner": get_owner(found.file_info),
    }


def _identify_public_key(public_key: bytes) -> tuple[str | None, str | None]:
    """Return the key ID and algorithm of a public key; both are None if the key is malformed."""
    try:
        return identity.key_id(public_key), identity.read_algorithm_name(public_key)
    except FormatError:
        return None, None


# --- file metadata ------------------------------------------------------------------------------------------------


def format_mode(file: FileInfo) -> str:
    """Return a file's mode as four octal digits."""
    return f"{file.mode:04o}"


def get_owner(file: FileInfo) -> str:
    """Return the name of a file's owner, or the UID if it has no name."""
    return _get_user_name(file.uid)


def get_group(file: FileInfo) -> str:
    """Return the name of a file's group, or the GID if it has no name."""
    return get_group_name(file.gid)


def format_modification_time(file: FileInfo) -> str | None:
    """Return a file's modification time in ISO 8601, or None if it is out of range."""
    try:
        modified = datetime.datetime.fromtimestamp(int(file.modified), datetime.timezone.utc)
        return modified.strftime("%Y-%m-%dT%H:%M:%SZ")
    except (ValueError, OverflowError, OSError):
        return None


# Names are cached, because on hosts with a directory service each look-up goes over the network.
@functools.lru_cache(maxsize=1024)
def _get_user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


@functools.lru_cache(maxsize=1024)
def get_group_name(gid: int) -> str:
    """Return the name of a group, or the GID as text if it has no name."""
    try:
        return grp.getgrgid(gid).gr_name
    except KeyError:
        return str(gid)
