# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turns the results of ``private_key_info`` into the audit's dataclasses.

The protocol's types check only the names of members here: the values are not trusted.
A host may lie or be broken. A malformed row is left out; the other rows count, and the host is reported as not audited.
It never ends the audit of other hosts. Nothing here is proven; evidence that freezes a key is verified in
``proof_of_signing.py``.

Everything that a host sends comes in here, so it is made harmless here:

1. Every text is escaped (``names.show``): terminals, logs and pages show it as it is, with no control characters,
   line breaks or changes of the writing direction.
2. What a row holds is bounded, and so are the algorithms of a host. The number of its rows is bounded where they come
   to the controller (plugin_utils/_tasks/private_key_info.py).
"""

from __future__ import annotations

import base64
import binascii
import functools
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import token_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key_info as protocol
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import spool, typed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.key_schema import DeclaredKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import host_rows
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    CertificateSeen,
    HostSeen,
    KeySeen,
    ReceiptSeen,
)

_KEY_ID = re.compile(r"[0-9a-f]{64}")
_NO_FACTS = "no facts: the host was not reached, or its task failed"
_LARGEST = 2**53
#: Certificates on other hosts for one key.
_ELSEWHERE = 100
#: Algorithms of one host.
_ALGORITHMS = 32
#: What ``keyops_keys`` says of nearly every key.
_UNDECLARED: DeclaredKey = {}


def read_hosts(gathered: Mapping[str, Any], declared: Mapping[str, Any]) -> tuple[HostSeen, ...]:
    """The facts of each host, sorted by name.

    Args:
        gathered: inventory name to the result of private_key_info; None or a failed result where there is none.
            Spooled rows are loaded for one host at a time.
        declared: inventory name to the host's ``keyops_keys``.
    """
    return _add_elsewhere([_check_host(str(name), gathered[name], declared.get(name)) for name in sorted(gathered)])


def _add_elsewhere(hosts: Sequence[HostSeen]) -> tuple[HostSeen, ...]:
    """The same hosts; each key also has its certificates on other hosts."""
    by_key: dict[str, list[CertificateSeen]] = {}
    for certificate in (certificate for host in hosts for certificate in host.certificates):
        by_key.setdefault(certificate.key_id, []).append(certificate)
    return tuple(replace(host, keys=tuple(_add_others(key, by_key) for key in host.keys)) for host in hosts)


def _add_others(key: KeySeen, by_key: Mapping[str, Sequence[CertificateSeen]]) -> KeySeen:
    everywhere = by_key.get(key.key_id or "", ()) if key.key_id else ()
    if all(certificate.host == key.host for certificate in everywhere):
        return key
    # The same certificate may lie on many hosts; each counts once.
    known = {_identify_content(certificate) for certificate in key.certificates}
    others = {
        _identify_content(certificate): certificate
        for certificate in reversed(everywhere)
        if certificate.host != key.host and _identify_content(certificate) not in known
    }
    return replace(
        key,
        elsewhere=tuple(sorted(others.values(), key=lambda certificate: (certificate.host, certificate.source)))[
            :_ELSEWHERE
        ],
    )


def _identify_content(certificate: CertificateSeen) -> tuple[object, ...]:
    """What copies of a certificate have in common."""
    facts = (
        certificate.kind,
        certificate.subject,
        certificate.not_before,
        certificate.not_after,
        certificate.key_usage,
        certificate.extended_key_usage,
    )
    return (certificate.der,) if certificate.der else facts


def _check_host(name: str, result: Any, declared: Any) -> HostSeen:
    try:
        result = spool.take(result)
    except FileError as error:
        return HostSeen(name, problem=str(error))
    problem = explain_failure(result)
    if problem is None and not isinstance(result.get("results"), (list, tuple)):
        problem = _NO_FACTS
    return HostSeen(name, problem=problem) if problem else _read_host(name, result, declared)


def explain_failure(result: Any) -> str | None:
    """Why the result has no facts, or None when it has.

    With ``failed_when: false`` a failed result does not say that it failed; but each failure of a module of this
    collection has an ``error_class``.
    """
    if not isinstance(result, Mapping):
        return _NO_FACTS
    if not (result.get("failed") or result.get("unreachable") or "error_class" in result or "results" not in result):
        return None
    return host_rows.read_message(result.get("msg")) or _NO_FACTS


def _read_host(name: str, result: Mapping[str, Any], declared: Any) -> HostSeen:
    reader = host_rows.Reader(result)
    certificates = (
        *reader.each("certificates", lambda row: _read_certificate(name, row, "certificate")),
        *reader.each("certificate_requests", lambda row: _read_certificate(name, row, "certificate request")),
    )
    by_key: dict[str, list[CertificateSeen]] = {}
    for certificate in certificates:
        by_key.setdefault(certificate.key_id, []).append(certificate)
    items = {
        host_rows.read_text(item.get("key")) or "": _read_declared(item)
        for item in host_rows.read_dicts(declared)
        if item.get("key")
    }
    keys = reader.each("results", lambda row: _read_key(name, row, by_key, items) if _exists(row) else None)
    keys = _limit_algorithms(keys, reader)
    receipts = {receipt.key_id: receipt for receipt in reader.each("receipts", lambda row: _read_receipt(name, row))}
    receipts.update({key.receipt.key_id: key.receipt for key in keys if key.receipt and key.key_id not in receipts})
    host = HostSeen(
        name,
        tuple(keys),
        tuple(dict.fromkeys([*certificates, *(certificate for key in keys for certificate in key.certificates)])),
        tuple(receipts.values()),
        tuple(reader.each("not_looked_at", host_rows.require_text)),
        tuple(reader.each("authorized_keys", _read_entry)),
        reader.read(_read_public_keys, result.get("public_keys")) or {},
        bool(reader.read(_is_cut_short, result.get("searched"))),
    )
    absent = reader.each("results", _read_absent_key)
    return replace(host, problem=reader.problem, absent=tuple(absent))


def _exists(row: protocol.Row) -> bool:
    return bool(row.get("exists"))


def _read_absent_key(row: protocol.Row) -> str | None:
    """Return the reference of a key that does not exist, or None if the key exists."""
    return None if _exists(row) else host_rows.read_text(row.get("key"))


def _limit_algorithms(keys: Sequence[KeySeen], reader: host_rows.Reader) -> list[KeySeen]:
    """Each algorithm is a series of metrics and a choice on the page; a host that claims many is not believed."""
    known = list(dict.fromkeys(key.algorithm for key in keys))[:_ALGORITHMS]
    bounded = [key if key.algorithm in known else replace(key, algorithm=host_rows.UNKNOWN) for key in keys]
    reader.unread += sum(new is not old for new, old in zip(bounded, keys))
    return bounded


def _is_cut_short(searched: protocol.SearchStatistics | None) -> bool:
    return searched is not None and searched.get("complete") is False


def _read_entry(row: protocol.AuthorizedKeyRow) -> tuple[str, str] | None:
    """Key ID and place of an SSH entry; None for an entry without a key."""
    place = f"{host_rows.read_text(row.get('path'))}, line {host_rows.read_text(row.get('line'))}"
    return (host_rows.read_text(row["key_id"]) or "", place) if row.get("key_id") else None


def _read_public_keys(value: Any) -> dict[str, str]:
    """Key ID to PEM."""
    form = "-----BEGIN PUBLIC KEY-----\n{}\n-----END PUBLIC KEY-----\n"
    items = {} if value is None else value.items()
    return {host_rows.read_text(key_id) or "": form.format(host_rows.read_pem(text)) for key_id, text in items}


def _read_key(
    host: str, row: protocol.Row, by_key: Mapping[str, list[CertificateSeen]], declared: Mapping[str, DeclaredKey]
) -> KeySeen:
    path = host_rows.read_text(row.get("key")) or ""
    key_id = row.get("key_id")
    place = f"{path} (key {row['part']})" if isinstance(row.get("part"), int) else path
    key_id = key_id if isinstance(key_id, str) and _KEY_ID.fullmatch(key_id) else None
    evidence = row["evidence"] if isinstance(row.get("evidence"), Mapping) else None
    listed_certificates = evidence.get("certificates") if evidence else None
    listed_receipt = evidence.get("receipt") if evidence else None
    listed_ssh_uses = evidence.get("ssh_uses") if evidence else None
    near = [
        _read_certificate(
            host, {**certificate, "key_id": key_id}, host_rows.read_text(certificate.get("kind")) or "certificate"
        )
        for certificate in host_rows.read_dicts(listed_certificates)[: host_rows.IN_ROW]
        if key_id and certificate.get("for_this_key", True)
    ]
    receipt = _read_receipt(host, {"key_id": key_id, **listed_receipt}) if listed_receipt else None
    return KeySeen(
        host=host,
        place=place,
        key_id=key_id,
        algorithm=host_rows.read_algorithm(row.get("algorithm")),
        public_key=host_rows.read_pem(row.get("public_key")),
        usage=host_rows.read_word(row.get("usage")),
        container=host_rows.read_text(row.get("container")),
        encrypted=row.get("encrypted") if isinstance(row.get("encrypted"), bool) else None,
        mode=host_rows.read_mode(row.get("mode")),
        owner=host_rows.read_text(row.get("owner")),
        group=host_rows.read_text(row.get("group")),
        modified=host_rows.read_text(row.get("modified")),
        certificates=_merge(by_key.get(key_id or "", ()), near),
        ssh_uses=host_rows.require_texts(listed_ssh_uses) or (),
        receipt=receipt,
        refusal=_read_message(row.get("refusal")),
        error=_read_message(row.get("error")),
        declared=_name_owner(declared.get(path, _UNDECLARED), row),
        path=path,
        allows_everything=_allows_everything(row.get("token")),
    )


def _allows_everything(token: object) -> bool:
    attributes = token.get("attributes") if isinstance(token, Mapping) else None
    return isinstance(attributes, Mapping) and token_facts.allows_everything(attributes)


def _read_declared(item: Mapping[str, Any]) -> DeclaredKey:
    """An item of ``keyops_keys`` as the modules read it."""
    try:
        return typed.read_listed_key(item)
    except OptionError:
        # The roles reject such an item. Here it must not end the audit of all hosts, so it counts as it is written.
        return cast(DeclaredKey, dict(item))


def _name_owner(item: DeclaredKey, row: protocol.Row) -> DeclaredKey:
    """The item; where it has the number of the file's owner or group, it gets the name."""
    names: dict[str, str | None] = {}
    if "owner" in item and str(item["owner"]) == str(row.get("uid")):
        names["owner"] = host_rows.read_text(row.get("owner"))
    if "group" in item and str(item["group"]) == str(row.get("gid")):
        names["group"] = host_rows.read_text(row.get("group"))
    return cast(DeclaredKey, {**item, **names}) if names else item


def _merge(searched: Iterable[CertificateSeen], near: Iterable[CertificateSeen]) -> tuple[CertificateSeen, ...]:
    """The certificates of the search, and those beside the key that the search missed."""
    searched = tuple(searched)
    near = tuple(near)
    if not near:
        return searched
    known = {
        (path, certificate.kind, certificate.subject, certificate.not_after)
        for certificate in searched
        for path in (certificate.source, *certificate.others)
    }
    return (
        *searched,
        *(
            certificate
            for certificate in near
            if (certificate.source, certificate.kind, certificate.subject, certificate.not_after) not in known
        ),
    )


def _read_certificate(host: str, row: Mapping[str, object], kind: str) -> CertificateSeen:
    usage = row.get("key_usage")
    extended = row.get("extended_key_usage")
    paths = host_rows.require_texts(row.get("paths")) or (host_rows.read_text(row.get("source")) or "",)
    return CertificateSeen(
        host=host,
        source=paths[0],
        kind=kind,
        key_id=host_rows.read_text(row.get("key_id")) or "",
        key_usage=_share(host_rows.require_texts(usage)),
        extended_key_usage=_share(host_rows.require_texts(extended)),
        subject=host_rows.read_text(row.get("subject")) or "",
        not_before=host_rows.read_text(row.get("not_before")),
        not_after=host_rows.read_text(row.get("not_after")),
        ca=bool(row.get("ca")),
        others=paths[1:],
        der=_read_der(row.get("content")),
    )


@functools.lru_cache(maxsize=256)
def _share(allowed: tuple[str, ...] | None) -> tuple[str, ...] | None:
    """The same, once in memory: nearly all certificates allow one of a few things."""
    return allowed


def _read_der(text: Any) -> bytes:
    if not isinstance(text, str):
        return b""
    try:
        return base64.b64decode(text, validate=True)
    except (ValueError, binascii.Error):
        return b""


def _read_receipt(host: str, row: Mapping[str, object]) -> ReceiptSeen | None:
    key_id = row.get("key_id")
    sealed = row.get("sealed_key")
    if not (
        isinstance(key_id, str) and _KEY_ID.fullmatch(key_id) and isinstance(sealed, str) and _KEY_ID.fullmatch(sealed)
    ):
        return None
    number = row.get("log_number")
    digest = row.get("log_digest")
    return ReceiptSeen(
        *(host, key_id, sealed, host_rows.read_text(row.get("usage")) or ""),
        log_number=number if isinstance(number, int) and 0 <= number <= _LARGEST else 0,
        log_digest=digest if isinstance(digest, str) and _KEY_ID.fullmatch(digest) else "",
    )


def _read_message(error: Any) -> str | None:
    return host_rows.read_text(error.get("message")) if isinstance(error, Mapping) else None
