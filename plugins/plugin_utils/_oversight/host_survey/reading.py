# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert a host's result of ``private_key_info`` into its survey.

A host may be malicious or broken, so the protocol's types check only the names of members here; the values are not
trusted. A malformed row is skipped, the other rows still count, and the host counts as not searched. Nothing is raised,
because one host must not stop the others. Nothing is verified; ``_oversight/audit/proof_of_signing.py`` verifies the
evidence that freezes a key.

Everything that a host sends enters audits, compromises and retirements here, so it is sanitized here:

1. All text is escaped (``names.escape_controls``), so that terminals, logs and pages display it literally, without
   control characters, line breaks or changes of the writing direction.
2. The content of each row is bounded. The number of rows is bounded when they reach the controller
   (plugin_utils/_tasks/private_key_info.py).
"""

from __future__ import annotations

import base64
import binascii
import functools
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from ....module_utils._base import remedies
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import AlgorithmUnavailable, KeyopsError, WrongPassphrase
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation, build_predecessor_name
from ....module_utils._pki.keys import key_patterns, token_facts
from ....module_utils._protocol import private_key_info as protocol
from ..._custody.disks import volume_reports
from ..._items import declarations
from ..._items.declarations import UNDECLARED, Declaration
from ..._state.ledger import certificate_chains
from . import host_rows
from .survey import (
    AbsentKey,
    Extent,
    HostSurvey,
    IdentifiedKey,
    Location,
    NotSearched,
    ObservedCertificate,
    ObservedKey,
    ObservedReceipt,
    ObservedValidity,
    UnreadableKey,
)

#: The member of a result with the cause if a list is missing from the keys that the host has inspected.
UNREADABLE_LISTS = "_unreadable_lists"

#: A SHA-256 digest in hexadecimal, such as a key ID.
_SHA256_HEX = re.compile(r"[0-9a-f]{64}")
_NO_FACTS = "no facts: the host was not reached, or its task failed"
_LIMIT_REACHED = "its search reached a limit; raise keyops_audit_search"
_USAGE_NOT_EXAMINED = "the search did not examine its usage"
_MAX_FAILURE_LENGTH = 300
#: The highest event number that a receipt may contain.
_MAX_EVENT_NUMBER = 2**53
_PUBLIC_KEY_PEM = "-----BEGIN PUBLIC KEY-----\n{}\n-----END PUBLIC KEY-----\n"


class _KeptFile(NamedTuple):
    """A file or token object that this collection keeps on purpose; ``key`` is the key to which a kept key belongs."""

    path: str
    kind: str
    key_id: str | None
    key: str | None


@dataclass(frozen=True)
class _KeyContext:
    """What the inventory and the other lists of a host's result add to the rows of its keys.

    Attributes:
        kept: By path and key ID, what this collection keeps on purpose.
        installed: By key reference, the validity of the installed certificate.
        shared_paths: The locations of the items with ``shared_hsm``.
        matches: The key references that the host lists in ``_matches``.
    """

    host: str
    certificates_by_key: Mapping[str, list[ObservedCertificate]]
    kept: Mapping[tuple[str, str | None], _KeptFile]
    installed: Mapping[str, ObservedValidity]
    declared_by_path: Mapping[str, Declaration]
    shared_paths: Sequence[str]
    matches: frozenset[str]


def read_host(name: str, result: Any, declared: Sequence[Declaration] = ()) -> HostSurvey:
    """Return a host's survey from its result of private_key_info, which may be None or a failure.

    ``declared`` has the host's items, which are attached to their keys.
    """
    problem = explain_failure(result)
    if problem:
        return HostSurvey.without_answer(name, problem)
    if not isinstance(result.get("results"), (list, tuple)):
        return HostSurvey.without_answer(name, _NO_FACTS)
    survey = _read_answer(name, result, declared)
    unreadable = result.get(UNREADABLE_LISTS)
    if not unreadable:
        return survey
    reason = escape_controls(str(unreadable))
    not_searched = (NotSearched(Extent.HOST, reason), *survey.not_searched)
    return replace(survey, not_searched=not_searched, unreadable_lists=reason)


def read_searched_host(name: str, result: Any) -> HostSurvey:
    """Return the survey of a host that had to be searched. A result without a search counts as unanswered."""
    if not isinstance(result, Mapping) or not result:
        return HostSurvey.without_answer(name, "it was not searched")
    if not isinstance(result.get("searched"), Mapping):
        message = " ".join(str(result.get("msg") or "it did not answer").split())
        return HostSurvey.without_answer(name, host_rows.require_text(message)[:_MAX_FAILURE_LENGTH])
    return read_host(name, result)


def explain_failure(result: Any) -> str | None:
    """Return why a module gave no usable result on a host, or None if it succeeded.

    With ``failed_when: false``, a failed result is not marked as failed. However, every failure of a module of this
    collection has an ``error_class``.
    """
    if not isinstance(result, Mapping):
        return _NO_FACTS
    has_failed = result.get("failed") or result.get("unreachable") or "error_class" in result
    if has_failed or "results" not in result:
        return host_rows.read_message(_join_lines(result.get("msg"))) or _NO_FACTS
    return None


def _declare_matches(rows: Iterable[object], declared: Sequence[Declaration]) -> dict[str, Declaration]:
    """Return, by path, a declaration for each of a host's key files that a pattern covers."""
    patterns = [(item.pattern, item) for item in declared if item.pattern]
    matches = {}
    for row in rows if patterns else ():
        path = host_rows.read_text(row.get("key")) if isinstance(row, Mapping) else None
        for pattern, item in patterns:
            if path and path not in matches and pattern.covers(path):
                matches[path] = item.derive(key_patterns.build_item(path, item.options))
    return matches


def _read_answer(name: str, result: Mapping[str, Any], declared: Sequence[Declaration]) -> HostSurvey:
    """Parse a host's successful result of the module private_key_info, skipping and counting malformed entries.

    1. Parse the certificates and CSRs, and whatever else describes a key.
    2. Parse the locations, and attach those descriptions to the keys.
    3. Parse the other lists. If any entry was malformed, the host counts as not searched.

    ``declared`` is the inventory's list of private keys for the host.
    """
    reader = host_rows.RowReader(result)
    certificates = reader.read_rows("certificates", lambda row: _read_certificate(name, row, "certificate"))  # 1
    certificates += reader.read_rows(
        "certificate_requests", lambda row: _read_certificate(name, row, "certificate request")
    )
    kept = {(file.path, file.key_id): file for file in reader.read_rows("kept_files", _read_kept_file)}
    if kept:
        certificates = [_mark_kept_certificate(certificate, kept) for certificate in certificates]
    declared_by_path = _index_declarations(result["results"], declared)
    context = _read_key_context(name, reader, certificates, kept, declared_by_path)

    locations: list[Location] = reader.read_rows("results", lambda row: _read_location(row, context, reader))  # 2
    keys = [location for location in locations if isinstance(location, (IdentifiedKey, UnreadableKey))]
    for key in keys:
        certificates += key.certificates

    not_searched = _read_not_searched(reader, locations, result.get("searched"))  # 3
    listed_receipts = reader.read_rows("receipts", lambda row: _read_receipt(name, row))
    ssh_entries = reader.read_rows("authorized_keys", _read_ssh_entry)
    public_keys = reader.read(_read_public_keys, result.get("public_keys"))
    volumes = reader.read(volume_reports.parse, result.get("volumes"))
    fips_mode = reader.read(_read_fips_mode, result.get("fips_mode"))
    taken = reader.read_rows("_taken", _read_compared_path)
    noted_files = reader.read(_read_noted_files, result.get("_noted"))
    real_paths = reader.read(_read_real_paths, result.get("_real_paths"))
    if reader.problem:
        not_searched.insert(0, NotSearched(Extent.HOST, reader.problem))
    return HostSurvey(
        name=name,
        keys=tuple(keys),
        absent=tuple(location for location in locations if isinstance(location, AbsentKey)),
        not_searched=tuple(not_searched),
        certificates=tuple(dict.fromkeys(certificates)),
        receipts=_merge_receipts(listed_receipts, keys),
        ssh_entries=tuple(ssh_entries),
        public_keys=public_keys or {},
        volumes=volumes,
        fips_mode=fips_mode,
        taken=frozenset(taken),
        noted_files=noted_files or {},
        real_paths=real_paths or {},
    )


def _index_declarations(rows: Iterable[object], declared: Sequence[Declaration]) -> dict[str, Declaration]:
    """Return the declaration of each path. An item that names a key takes precedence over a pattern."""
    named = {host_rows.read_text(item.key) or "": item for item in declared if item.has_key}
    return {**_declare_matches(rows, declared), **named}


def _read_key_context(
    name: str,
    reader: host_rows.RowReader,
    certificates: Iterable[ObservedCertificate],
    kept: Mapping[tuple[str, str | None], _KeptFile],
    declared_by_path: Mapping[str, Declaration],
) -> _KeyContext:
    """Parse the remaining lists that describe keys, and index everything for ``_read_location``."""
    certificates_by_key: dict[str, list[ObservedCertificate]] = {}
    for certificate in certificates:
        certificates_by_key.setdefault(certificate.key_id, []).append(certificate)
    return _KeyContext(
        host=name,
        certificates_by_key=certificates_by_key,
        kept=kept,
        installed=dict(reader.read_rows("installed_certificates", _read_installed_certificate)),
        declared_by_path=declared_by_path,
        shared_paths=[path for path, item in declared_by_path.items() if item.options.get("shared_hsm")],
        matches=frozenset(reader.read_rows("_matches", _read_compared_path)),
    )


def _read_location(row: protocol.Row, context: _KeyContext, reader: host_rows.RowReader) -> Location:
    """Parse an entry of the ``results`` of private_key_info. ``reader`` counts a malformed key ID."""
    if not row["exists"]:
        return _read_missing_key(row, context.declared_by_path)
    key = _read_key(context.host, row, context.certificates_by_key, context.declared_by_path, context.installed)
    if row.get("key_id") and not key.key_id:
        reader.malformed_count += 1
    if row["key"] in context.matches:
        return replace(key, is_match=True)
    kept_file = context.kept.get((key.path, key.key_id)) or _find_shared_predecessor(key, context.shared_paths)
    if kept_file is None or kept_file.kind == protocol.PUBLIC_FILE or key.declared:
        return key
    item = _resolve_numeric_owner(context.declared_by_path.get(kept_file.key or "", declarations.UNDECLARED), row)
    shared_options = _select_shared_options(item, key)
    return replace(key, kept_as=kept_file.kind, belongs_to=kept_file.key, declared=shared_options)


def _read_not_searched(
    reader: host_rows.RowReader, locations: Iterable[Location], searched: object
) -> list[NotSearched]:
    """Return what the host has not searched: what is beyond a limit, then named keys, then what it has skipped."""
    not_searched = [location for location in locations if isinstance(location, NotSearched)]
    if reader.read(_is_search_incomplete, searched):
        not_searched.insert(0, NotSearched(Extent.BEYOND_LIMIT, _LIMIT_REACHED))
    return not_searched + reader.read_rows("not_looked_at", _read_omission)


def _read_compared_path(path: object) -> str:
    """Return a path unchanged, because it is only compared; raise ValueError if it is not a string."""
    if not isinstance(path, str):
        raise ValueError("not a path")
    return path


def _read_noted_files(value: object) -> dict[str, bool]:
    """Return whether each file exists, or raise ValueError. The paths are unchanged, because they are only compared."""
    if value is None:
        return {}
    if not isinstance(value, Mapping) or not all(isinstance(exists, bool) for exists in value.values()):
        raise ValueError("not a mapping of booleans")
    return dict(value)


def _read_real_paths(value: object) -> dict[str, str]:
    """Return the path without links of each single file, escaped like the paths of keys; or raise ValueError."""
    if value is None:
        return {}
    if not isinstance(value, Mapping):
        raise ValueError("not a mapping of paths")
    return {path: host_rows.require_text(real_path) for path, real_path in value.items()}


def _read_fips_mode(mode: str | None) -> str | None:
    """Return the reported FIPS mode, if any; raise ValueError if it is unknown."""
    if mode not in (None, protocol.FIPS_ENABLED, protocol.FIPS_DISABLED, protocol.FIPS_BYPASSED):
        raise ValueError("unknown FIPS mode")
    return mode


def _find_shared_predecessor(key: ObservedKey, shared_paths: Iterable[str]) -> _KeptFile | None:
    """Recognize a predecessor on a shared HSM, of which a host that has joined later has no record."""
    if key.is_in_file or key.key_id is None:
        return None
    for path in shared_paths:
        location = KeyLocation.parse(path)
        name = build_predecessor_name(location.kind.get_name(path), key.key_id)
        is_on_its_token = KeyLocation.parse(location.store_identity).selects(key.path)
        if is_on_its_token and location.kind.get_name(key.path) == name:
            return _KeptFile(path=key.path, kind=protocol.PREDECESSOR, key_id=key.key_id, key=path)
    return None


def _read_kept_file(row: protocol.KeptFileRow) -> _KeptFile:
    """Parse an entry of ``kept_files``; raise ValueError if its kind is unknown."""
    kind = row["kind"]
    if kind not in (protocol.SUCCESSOR, protocol.PREDECESSOR, protocol.EXPORT, protocol.PUBLIC_FILE):
        raise ValueError("unknown kind")
    path = host_rows.require_text(row["path"])
    return _KeptFile(path, kind, _read_digest(row["key_id"]), host_rows.read_text(row["key"]))


def _mark_kept_certificate(
    certificate: ObservedCertificate, kept: Mapping[tuple[str, str | None], _KeptFile]
) -> ObservedCertificate:
    """Return a certificate or CSR with the paths at which it is kept; ``kept`` is by path and key ID."""
    kept_paths = []
    for path in (certificate.source, *certificate.other_paths):
        file = kept.get((path, certificate.key_id))
        if file and file.kind == protocol.PUBLIC_FILE:
            kept_paths.append(path)
    if not kept_paths:
        return certificate
    return replace(certificate, kept_paths=tuple(kept_paths))


def _select_shared_options(item: Declaration, key: ObservedKey) -> Declaration:
    """Return the options of an item that also apply to ``key``, its successor or predecessor.

    The item's usage and owner may have changed since that key was generated, so they never contradict it.
    """
    names = ["key", "mode", "archive"]
    # Key attributes do not distinguish the signing usages, so the host reports each of them as signature.
    has_attributes = KeyLocation.parse(key.path).capabilities.enforces_key_attributes
    is_any_signing_key = has_attributes and key.usage == "signature" and str(item.usage) in SIGNING
    if is_any_signing_key or (key.usage is None and key.receipt is None):
        names.append("usage")
    if str(item.options.get("owner")) == key.owner:
        names.append("owner")
    options = {name: value for name, value in item.options.items() if name in names}
    return item.derive(options)


def _read_installed_certificate(row: protocol.InstalledCertificateRow) -> tuple[str, ObservedValidity]:
    """Parse an entry of ``installed_certificates``, and return its key's reference and its validity."""
    validity = ObservedValidity(
        path=host_rows.require_text(row["path"]),
        not_before=host_rows.read_text(row["not_before"]),
        not_after=host_rows.read_text(row["not_after"]),
        chain_not_after=host_rows.read_text(row["chain_not_after"]),
        chain=certificate_chains.parse_chain(row.get("chain", [])),
    )
    return host_rows.require_text(row["key"]), validity


def _merge_receipts(listed: Iterable[ObservedReceipt], keys: Iterable[ObservedKey]) -> tuple[ObservedReceipt, ...]:
    """Return a host's receipts (its local notes that a key was archived), one per key ID.

    Those in ``listed`` come first, followed by any others that are attached to ``keys``.
    """
    receipts = {receipt.key_id: receipt for receipt in listed}
    unlisted = {}
    for key in keys:
        if key.receipt and key.key_id not in receipts:
            unlisted[key.receipt.key_id] = key.receipt
    receipts.update(unlisted)
    return tuple(receipts.values())


def _read_missing_key(row: protocol.Row, declared_by_path: Mapping[str, Declaration]) -> AbsentKey | NotSearched:
    """Parse the row of a key that the host has not found. With an error, the inspection failed, and it may exist."""
    path = host_rows.require_text(row["key"])
    if not row.get("error"):
        return AbsentKey(path, declared_by_path.get(path, UNDECLARED))
    error = row["error"]
    has_wrong_pin = isinstance(error, Mapping) and error.get("class") == "WrongPin"
    return NotSearched(Extent.NAMED_KEY, _read_error_message(error) or "unreadable", path, has_wrong_pin)


def _read_omission(value: object) -> NotSearched:
    """Parse an entry of ``not_looked_at``, which is a sentence.

    One about a path has the form ``PATH: REASON``. Others give counts, such as that of links that were not followed.
    """
    sentence = host_rows.require_text(value)
    path, separator, reason = sentence.partition(": ")
    if separator and path.startswith("/"):
        return NotSearched(Extent.SKIPPED, reason, path)
    return NotSearched(Extent.SKIPPED, sentence)


def _is_search_incomplete(statistics: protocol.SearchStatistics | None) -> bool:
    """Return whether the host reports that its search for keys was incomplete."""
    return statistics is not None and not statistics.get("complete")


def _read_ssh_entry(row: protocol.AuthorizedKeyRow) -> tuple[str, str] | None:
    """Return the key ID and location of an entry in an authorized_keys file, or None if the entry has no key."""
    path = host_rows.read_text(row.get("path"))
    line = host_rows.read_text(row.get("line"))
    if not row.get("key_id"):
        return None
    key_id = host_rows.read_text(row["key_id"]) or ""
    return key_id, f"{path}, line {line}"


def _read_public_keys(value: Any) -> dict[str, str]:
    """Convert a host's Base64 public keys to PEM, by key ID."""
    if value is None:
        return {}
    public_keys = {}
    for reported_id, body in value.items():
        key_id = host_rows.read_text(reported_id) or ""
        public_keys[key_id] = _PUBLIC_KEY_PEM.format(host_rows.read_pem(body))
    return public_keys


def _read_key(
    host: str,
    row: protocol.Row,
    certificates_by_key: Mapping[str, list[ObservedCertificate]],
    declared_by_path: Mapping[str, Declaration],
    installed_by_path: Mapping[str, ObservedValidity],
) -> IdentifiedKey | UnreadableKey:
    """Parse a host's report on one private key, and attach its certificates and its settings from the inventory."""
    path = host_rows.read_text(row.get("key")) or ""
    key_id = _read_digest(row.get("key_id"))
    part = row.get("part") if isinstance(row.get("part"), int) else None
    location = path if part is None else f"{path} (key {part})"

    certificate_rows = None
    receipt_row = None
    ssh_uses = None
    reason_to_keep: object = _USAGE_NOT_EXAMINED
    evidence = row.get("evidence")
    if isinstance(evidence, Mapping):
        certificate_rows = evidence.get("certificates")
        receipt_row = evidence.get("receipt")
        ssh_uses = evidence.get("ssh_uses")
        reason_to_keep = evidence.get("may_have_encrypted", _USAGE_NOT_EXAMINED)

    nearby = []
    if key_id:
        nearby = _read_nearby_certificates(host, key_id, row.get("algorithm"), certificate_rows)

    receipt = None
    if receipt_row:
        receipt = _read_receipt(host, {"key_id": key_id, **receipt_row})

    encrypted = row.get("encrypted")
    if not isinstance(encrypted, bool):
        encrypted = None

    attributes = _read_token_attributes(row.get("token"))
    build_key: Callable[..., IdentifiedKey | UnreadableKey] = IdentifiedKey
    if key_id is None:
        build_key = functools.partial(
            UnreadableKey,
            needs_library=_is_of_class(row.get("error"), AlgorithmUnavailable),
            needs_passphrase=bool(encrypted) and (not row.get("error") or _is_of_class(row["error"], WrongPassphrase)),
        )
    return build_key(
        host=host,
        location=location,
        key_id=key_id,
        algorithm=host_rows.read_algorithm(row.get("algorithm")),
        public_key=host_rows.read_pem(row.get("public_key")),
        usage=host_rows.read_name(row.get("usage")),
        container=host_rows.read_text(row.get("container")),
        encrypted=encrypted,
        mode=host_rows.read_mode(row.get("mode")),
        owner=host_rows.read_text(row.get("owner")),
        group=host_rows.read_text(row.get("group")),
        modified=host_rows.read_text(row.get("modified")),
        certificates=_merge_certificates(certificates_by_key.get(key_id or "", ()), nearby),
        ssh_uses=host_rows.require_texts(ssh_uses) or (),
        receipt=receipt,
        refusal=_read_error_message(row.get("refusal")),
        error=_read_error_message(row.get("error")),
        declared=_resolve_numeric_owner(declared_by_path.get(path, declarations.UNDECLARED), row),
        path=path,
        allows_everything=token_facts.allows_everything(attributes),
        is_extractable=attributes.get("extractable") is True,
        has_hard_links=row.get("hard_links") not in (None, 1),
        installed=installed_by_path.get(path),
        is_named=row.get("found") is False,
        part=part,
        is_embedded=bool(row.get("embedded")),
        reason_to_keep=_intern_text(host_rows.read_text(reason_to_keep)),
    )


def _is_of_class(error: object, error_class: type[KeyopsError]) -> bool:
    """Return whether a host's error is of this class."""
    return isinstance(error, Mapping) and error.get("class") == error_class.__name__


def _read_nearby_certificates(host: str, key_id: str, algorithm: object, rows: object) -> list[ObservedCertificate]:
    """Parse the certificates and CSRs that a host reports together with a key, skipping those for other keys."""
    certificates = []
    for row in host_rows.read_dicts(rows)[: host_rows.MAX_ITEMS_PER_ROW]:
        if row.get("for_this_key", True):
            kind = host_rows.read_text(row.get("kind")) or "certificate"
            certificates.append(_read_certificate(host, {**row, "key_id": key_id, "algorithm": algorithm}, kind))
    return certificates


def _read_digest(value: object) -> str | None:
    """Return the value if it is a SHA-256 digest in lower-case hexadecimal, and otherwise None."""
    if isinstance(value, str) and _SHA256_HEX.fullmatch(value):
        return value
    return None


def _read_token_attributes(token: object) -> Mapping[str, bool]:
    """Return a key's PKCS#11 attributes; none if it is not on a token, or they are malformed."""
    attributes = token.get("attributes") if isinstance(token, Mapping) else None
    return attributes if isinstance(attributes, Mapping) else {}


def _resolve_numeric_owner(item: Declaration, row: protocol.Row) -> Declaration:
    """Return a key's inventory settings with a numeric ``owner`` or ``group`` replaced by its name.

    A number is replaced only if it is the key file's actual UID or GID in the host's report (``row``).
    """
    names: dict[str, str | None] = {}
    if "owner" in item.written and str(item.options["owner"]) == str(row.get("uid")):
        names["owner"] = host_rows.read_text(row.get("owner"))
    if "group" in item.written and str(item.options["group"]) == str(row.get("gid")):
        names["group"] = host_rows.read_text(row.get("group"))
    if not names:
        return item
    return item.derive({**item.options, **names})


def _merge_certificates(
    searched: Sequence[ObservedCertificate], nearby: Sequence[ObservedCertificate]
) -> tuple[ObservedCertificate, ...]:
    """Return a key's certificates from the host-wide search, then those next to the key that the search missed."""
    if not nearby:
        return tuple(searched)

    known = set()
    for certificate in searched:
        for path in (certificate.source, *certificate.other_paths):
            known.add((path, certificate.kind, certificate.subject, certificate.not_after))

    merged = list(searched)
    for certificate in nearby:
        if (certificate.source, certificate.kind, certificate.subject, certificate.not_after) not in known:
            merged.append(certificate)
    return tuple(merged)


def _read_certificate(host: str, row: Mapping[str, object], kind: str) -> ObservedCertificate:
    """Parse a host's untrusted description of one certificate or CSR; ``kind`` says which of the two it is."""
    key_usage = row.get("key_usage")
    extended_key_usage = row.get("extended_key_usage")
    paths = host_rows.require_texts(row.get("paths"))
    if not paths:
        source = host_rows.read_text(row.get("source")) or ""
        paths = (source,)

    return ObservedCertificate(
        host=host,
        source=paths[0],
        kind=kind,
        key_id=host_rows.read_text(row.get("key_id")) or "",
        key_usage=_intern(host_rows.require_texts(key_usage)),
        extended_key_usage=_intern(host_rows.require_texts(extended_key_usage)),
        subject=host_rows.read_text(row.get("subject")) or "",
        not_before=host_rows.read_text(row.get("not_before")),
        not_after=host_rows.read_text(row.get("not_after")),
        ca=bool(row.get("ca")),
        other_paths=paths[1:],
        der=_read_der(row.get("content")),
        algorithm=_intern_text(host_rows.read_algorithm(row.get("algorithm"))),
        issuer=_intern_text(host_rows.read_text(row.get("issuer"))),
        serial=host_rows.read_text(row.get("serial")),
        signature_algorithm=_intern_text(host_rows.read_oid(row.get("signature_algorithm"))),
        root_der=_read_der(row.get("_root_content")),
        vouching_entries=host_rows.require_texts(row.get("_vouching_entries")) or (),
    )


@functools.lru_cache(maxsize=256)
def _intern(usages: tuple[str, ...] | None) -> tuple[str, ...] | None:
    """Return a cached tuple equal to ``usages``, to save memory: nearly all certificates have one of a few."""
    return usages


@functools.lru_cache(maxsize=1024)
def _intern_text(text: str | None) -> str | None:
    """Return a cached string equal to ``text``, to save memory: a fleet has few issuers and algorithms."""
    return text


def _read_der(text: object) -> bytes:
    """Decode the Base64 content of a certificate or CSR. Return empty bytes if it is missing or malformed."""
    if not isinstance(text, str):
        return b""
    try:
        return base64.b64decode(text, validate=True)
    except ValueError, binascii.Error:
        return b""


def _read_receipt(host: str, row: Mapping[str, object]) -> ObservedReceipt | None:
    """Parse the receipt that a host keeps for an archived key.

    Return None unless it has a valid key ID and a valid digest of the encrypted key.
    """
    key_id = _read_digest(row.get("key_id"))
    sealed_key = _read_digest(row.get("sealed_key"))
    if key_id is None or sealed_key is None:
        return None

    log_number = row.get("log_number")
    if not isinstance(log_number, int) or not 0 <= log_number <= _MAX_EVENT_NUMBER:
        log_number = 0

    return ObservedReceipt(
        host=host,
        key_id=key_id,
        sealed_key=sealed_key,
        usage=host_rows.read_text(row.get("usage")) or "",
        log_number=log_number,
        log_digest=_read_digest(row.get("log_digest")) or "",
        is_removed=row.get("removed") is True,
    )


def _read_error_message(error: object) -> str | None:
    """Return the escaped message of an error that a host reported, or None."""
    if not isinstance(error, Mapping):
        return None
    return host_rows.read_text(error.get("message"))


def _join_lines(message: object) -> object:
    return remedies.join_lines(message) if isinstance(message, str) else message
