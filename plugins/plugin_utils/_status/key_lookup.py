# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Finds archived keys by what people know of them, and describes single keys."""

from __future__ import annotations

import hashlib
import re
import unicodedata
from collections.abc import Collection, Iterable, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import (
    CertificateRow,
    HistoryRow,
    KeyRow,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Roster, read_not_after
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import ArchivedKey, Recoverability
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.status_data import list_causes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

try:
    from cryptography import x509
except ImportError as error:
    note_missing_library(error)

#: Digits of the shortest key ID prefix: a shorter one would match many keys by chance.
_PREFIX = 6
#: Around hexadecimal digits: the label that openssl prints, separators, and the invisible mark that Windows copies.
_DECORATION = re.compile(r"^[a-z0-9 ]*=|^0x|[\s:\u200e\u200f.-]")


def find_keys(survey: Survey, text: str) -> list[Recoverability]:
    """The keys with this owner, host, e-mail address, serial number, thumbprint or key ID prefix, oldest first.

    Raises:
        ObjectNotFound: there is none.
    """
    wanted = _fold(text)
    digits = _DECORATION.sub("", wanted)
    matches = []
    known = set()
    for found in survey.keys.values():
        certificates = describe_certificates(found.key)
        names = {
            name for item in found.key.revisions for name in (item.key_owner, item.host, found.key.new_host) if name
        }
        names.update(address for row in certificates for address in row["email"])
        known |= names
        if wanted in map(_fold, names) or _has_number(found.key, certificates, digits):
            matches.append(found)
    if not matches:
        nearest = suggest(text, known) or suggest(
            digits, {key_id[: max(len(digits), _PREFIX)] for key_id in survey.keys}
        )
        raise ObjectNotFound(
            f"find: no archived key matches {text!r}{nearest}. Give an owner, host, e-mail address, serial number, "
            f"thumbprint, or at least {_PREFIX} digits of a key ID. Signing keys are never archived"
        )
    return sorted(matches, key=lambda found: [item.created for item in found.key.revisions[:1]])


def _fold(text: str) -> str:
    return unicodedata.normalize("NFC", text).casefold().strip()


def _has_number(key: ArchivedKey, certificates: Sequence[CertificateRow], digits: str) -> bool:
    serials = [int(row["serial"], 16) for row in certificates if row["serial"]]
    return (
        (len(digits) >= _PREFIX and key.key_id.startswith(digits))
        or any(digits in (row["sha1"], row["sha256"]) for row in certificates)
        or any(digits.lstrip("0") in (f"{serial:x}", str(serial)) for serial in serials)
    )


def describe_certificates(key: ArchivedKey) -> list[CertificateRow]:
    """A row for each certificate of any revision."""
    return list(map(_describe_certificate, dict.fromkeys(der for item in key.revisions for der in item.certificates)))


def _describe_certificate(der: bytes) -> CertificateRow:
    sha1 = hashlib.sha1(der, usedforsecurity=False).hexdigest()
    sha256 = hashlib.sha256(der).hexdigest()
    try:
        certificate = x509.load_der_x509_certificate(der)
        email = [str(item.value) for item in certificate.subject.get_attributes_for_oid(x509.OID_EMAIL_ADDRESS)]
        for extension in certificate.extensions:
            if isinstance(extension.value, x509.SubjectAlternativeName):
                email += extension.value.get_values_for_type(x509.RFC822Name)
        subject = certificate.subject.rfc4514_string({x509.OID_EMAIL_ADDRESS: "emailAddress"})
    except (ValueError, TypeError, x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType):
        return CertificateRow(
            sha1=sha1, sha256=sha256, subject="(cannot be parsed)", serial=None, email=[], expires=None
        )
    return {
        "sha1": sha1,
        "sha256": sha256,
        "subject": subject,
        "serial": f"{certificate.serial_number:x}",
        "email": sorted(set(email)),
        "expires": times.write_time(read_not_after(der)),
    }


def describe_key(found: Recoverability, roster: Roster, hosts: Collection[str], alarms: Mapping[str, str]) -> KeyRow:
    """The row of one key; its agents are those of the best route. ``alarms`` has reasons by key ID."""
    key = found.key
    route = next(iter(found.routes), None)
    latest = key.revisions[-1] if key.revisions else None
    return {
        "key_id": key.key_id,
        "key_owner": latest.key_owner if latest else None,
        "place": latest.place if latest else None,
        "usage": latest.usage if latest else None,
        "algorithm": latest.algorithm if latest else None,
        "host": key.new_host or (latest.host if latest else None),
        "recoverable": found.is_recoverable,
        "obstacle": found.obstacle,
        "written_off": key.write_off if found.is_written_off else None,
        "alarm": alarms.get(key.key_id),
        "risks": list(found.risks),
        "causes": list_causes(found, roster),
        "group": route.group.name if route else None,
        "threshold": route.group.threshold if route else None,
        "margin": route.margin if route else None,
        "holders": [agent.name for agent in route.holders] if route else [],
        "proven": [agent.name for agent in route.proven] if route else [],
        "former_quorum": list(found.former_quorum),
        "without_host": key.is_without_host(hosts),
        "holds": list(key.holds),
        "freeze_id": key.freeze.freeze_id if key.freeze else None,
        "deposits": dict(found.deposits),
    }


def list_histories(key_ids: Iterable[str], events: Iterable[Event]) -> dict[str, list[HistoryRow]]:
    """By key ID, the events that name the key."""
    histories: dict[str, list[HistoryRow]] = {key_id: [] for key_id in key_ids}
    for event in events:
        for key_id, detail in event.keys:
            if key_id in histories:
                row = HistoryRow(
                    number=event.number,
                    time=event.time,
                    action=event.action,
                    outcome=event.outcome,
                    actor=event.actor,
                    detail="; ".join(filter(None, (detail, event.detail))),
                )
                histories[key_id].append(row)
    return histories
