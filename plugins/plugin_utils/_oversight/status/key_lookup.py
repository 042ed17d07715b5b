# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search for archived keys by owner, host, certificate or key ID, and describe individual keys."""

from __future__ import annotations

import hashlib
import re
import unicodedata
from collections.abc import Collection, Iterable, Mapping, Sequence

from ....module_utils._base.errors import FormatError, ObjectNotFound, record_missing_library
from ....module_utils._base.formats import paths, times, x509_loading
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._pki.disks import locations
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._protocol.archive_status import CertificateRow, HistoryRow, KeyRow
from ..._certificates import email_addresses
from ..._custody.archive import age_identities
from ..._custody.membership.roster import Roster, read_not_after
from ..._custody.recoverability.assessment import ArchivedKey, Recoverability
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import owner_names, slot_notes
from ..._state.ledger.owner_names import Owner
from ..._state.vault import paging
from ..._state.vault.contract import Vault
from ..._state.vault.suggestion import suggest
from . import volume_states
from .status_data import list_causes

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: The minimum number of digits in a key ID prefix. A shorter prefix would match many keys by chance.
_MIN_PREFIX_LENGTH = 6

_EVENTS_PER_BATCH = 200
#: What may surround pasted hexadecimal digits: openssl's label, separators, and Windows' invisible direction marks.
_DECORATION = re.compile(r"^[a-z0-9 ]*=|^0x|[\s:\u200e\u200f\u2026.-]")
_DECIMAL = re.compile("-?[0-9]{1,160}")


def find_keys(survey: Survey, text: str, owner: Owner | None = None) -> list[Recoverability]:
    """Return the keys with this owner, host, e-mail address, serial number, thumbprint or key ID prefix, oldest first.

    If the text means a person, who is then ``owner``, their whole history matches too.

    Raises:
        ObjectNotFound: No archived key matches.
    """
    query = _normalize(text)
    digits = _DECORATION.sub("", query)
    serials = _read_serials(query)
    matches = []
    all_names: set[str] = set()
    for assessed in survey.keys.values():
        certificates = describe_certificates(assessed.key)
        names = _collect_names(assessed.key, certificates)
        all_names |= names
        has_name = any(_normalize(name) == query for name in names)
        has_number = _matches_digest(assessed.key, certificates, digits) or _has_serial(certificates, serials)
        if has_name or has_number or _is_in_history(assessed.key, owner):
            matches.append(assessed)

    if not matches:
        suggestion = suggest(text, all_names)
        if not suggestion:
            length = max(len(digits), _MIN_PREFIX_LENGTH)
            suggestion = suggest(digits, {key_id[:length] for key_id in survey.keys})
        raise ObjectNotFound(
            f"find: no archived key matches {text!r}{suggestion}. Give an owner, host, e-mail address, serial number, "
            f"thumbprint, or at least {_MIN_PREFIX_LENGTH} digits of a key ID. Signing keys are never archived"
        )
    return sorted(matches, key=_get_archive_time)


def resolve_owner(vault: Vault, survey: Survey, text: str) -> Owner:
    """Resolve a search text to a key owner, if it is a name."""

    def owns_keys() -> bool:
        return any(_is_in_history(assessed.key, Owner(text)) for assessed in survey.keys.values())

    return owner_names.resolve(vault, text, owns_keys)


def _is_in_history(key: ArchivedKey, owner: Owner | None) -> bool:
    if owner is None:
        return False
    return any(revision.key_owner == owner.name or owner.is_former(revision.key_owner) for revision in key.revisions)


def _get_archive_time(assessed: Recoverability) -> str:
    """Return when a key was first archived, or an empty string if it has no valid record."""
    if not assessed.key.revisions:
        return ""
    return assessed.key.revisions[0].created


def _collect_names(key: ArchivedKey, certificates: Sequence[CertificateRow]) -> set[str]:
    """Return the owners, hosts, volumes, age recipient and e-mail addresses by which an archived key can be found."""
    names = set()
    for revision in key.revisions:
        for name in (revision.key_owner, revision.host, key.new_host):
            if name:
                names.add(name)
    if key.disk_record:
        names.update((key.disk_record.place, locations.read_uuid(key.disk_record.place)))
    if recipient := age_identities.find_recipient(key.revisions):
        names.add(recipient)
    for certificate in certificates:
        names.update(certificate["email"])
    return names


def _normalize(text: str) -> str:
    """Normalize text for a comparison that ignores case, Unicode composition and surrounding white space."""
    return unicodedata.normalize("NFC", text).casefold().strip()


def _matches_digest(key: ArchivedKey, certificates: Sequence[CertificateRow], digits: str) -> bool:
    """Return whether the digits are a key ID prefix, or a certificate's thumbprint."""
    if len(digits) >= _MIN_PREFIX_LENGTH and key.key_id.startswith(digits):
        return True
    return any(digits in (row["sha1"], row["sha256"]) for row in certificates)


def _read_serials(query: str) -> set[SerialNumber]:
    """Return the serial numbers that a search text may mean. Some CAs show them in decimal."""
    try:
        serials = {SerialNumber.parse(query)}
    except FormatError:
        return set()
    if _DECIMAL.fullmatch(query):
        serials.add(SerialNumber(query))
    return serials


def _has_serial(certificates: Sequence[CertificateRow], serials: set[SerialNumber]) -> bool:
    own_serials = (SerialNumber.parse(row["serial"]) for row in certificates if row["serial"])
    return any(serials & serial.list_readings() for serial in own_serials)


def describe_certificates(key: ArchivedKey) -> list[CertificateRow]:
    """Return the subject, serial, e-mail addresses, expiry and thumbprints of each certificate of an archived key."""
    rows: dict[bytes, CertificateRow] = {}
    for revision in key.revisions:
        for der in revision.certificates:
            if der not in rows:
                rows[der] = _describe_certificate(der)
    return list(rows.values())


def _describe_certificate(der: bytes) -> CertificateRow:
    """Return a certificate's subject, serial, e-mail addresses, expiry and thumbprints; only the last if unparsable."""
    sha1 = hashlib.sha1(der, usedforsecurity=False).hexdigest()
    sha256 = hashlib.sha256(der).hexdigest()
    try:
        certificate = x509_loading.load_certificate(der)
        with x509_loading.translate_errors():
            email = email_addresses.read(certificate)
            subject = certificate.subject.rfc4514_string({x509.OID_EMAIL_ADDRESS: "emailAddress"})
    except FormatError:
        return CertificateRow(
            sha1=sha1, sha256=sha256, subject="(cannot be parsed)", serial=None, email=[], expires=None
        )
    return {
        "sha1": sha1,
        "sha256": sha256,
        "subject": subject,
        "serial": str(SerialNumber(certificate.serial_number)),
        "email": sorted(set(email)),
        "expires": times.format_time(read_not_after(der)),
    }


def describe_key(assessed: Recoverability, roster: Roster, hosts: Collection[str], alarms: Mapping[str, str]) -> KeyRow:
    """Describe an archived key for the task's result: its owner, its location, and whether it can be recovered.

    The listed agents are those of the recovery group that is best able to recover it.

    Args:
        assessed: The key, with the result of checking whether it can be recovered.
        roster: The recovery agents in the inventory.
        hosts: All hosts in the inventory.
        alarms: By key ID, any evidence that an archived encryption key is also used to sign.
    """
    key = assessed.key
    row: KeyRow = {
        "key_id": key.key_id,
        "key_owner": None,
        "place": None,
        "usage": None,
        "algorithm": None,
        "host": None,
        "recoverable": assessed.is_recoverable,
        "obstacle": assessed.obstacle,
        "written_off": key.write_off if assessed.is_written_off else None,
        "alarm": alarms.get(key.key_id),
        "risks": list(assessed.risks),
        "causes": list_causes(assessed, roster),
        "group": None,
        "threshold": None,
        "margin": None,
        "holders": [],
        "proven": [],
        "former_quorum": list(assessed.former_quorum),
        "without_host": key.is_host_missing(hosts),
        "holds": list(key.holds),
        "freeze_id": key.freeze.freeze_id if key.freeze else None,
        "deposits": dict(assessed.deposits),
    }

    if key.revisions:
        latest = key.revisions[-1]
        row["key_owner"] = latest.key_owner
        row["place"] = latest.place
        row["usage"] = latest.usage
        row["algorithm"] = latest.algorithm
        row["host"] = latest.host
    if key.new_host:
        row["host"] = key.new_host

    if assessed.routes:
        best = assessed.routes[0]
        row["group"] = best.group.name
        row["threshold"] = best.group.threshold
        row["margin"] = best.margin
        row["holders"] = [agent.name for agent in best.holders]
        row["proven"] = [agent.name for agent in best.proven]
    return row


def describe_keyslot(survey: Survey, key: ArchivedKey) -> str | None:
    """Return the state of a disk key's slot at its last check, or None for other keys."""
    if not key.disk_record:
        return None
    note = survey.find_slot_note(key.disk_record)
    if note is None:
        return volume_states.UNTESTED
    if note.state == slot_notes.VALID and not note.is_checked:
        return volume_states.NOT_CHECKED
    return note.state


def read_histories(vault: Vault, key_ids: Collection[str]) -> dict[str, list[HistoryRow]]:
    """Return the result of ``list_histories`` for the whole event log, which is read only if there are key IDs."""
    if not key_ids:
        return {}
    objects = paging.walk_objects(vault, paths.EVENTS, _EVENTS_PER_BATCH)
    return list_histories(key_ids, event_statement.parse_all(content for _path, content in objects))


def list_histories(key_ids: Iterable[str], events: Iterable[Event]) -> dict[str, list[HistoryRow]]:
    """Return, by key ID, the number, time, action, outcome, actor and details of each log event that names the key."""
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
