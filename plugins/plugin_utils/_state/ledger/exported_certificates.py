# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the certificates of the keys that key_export has handed over, and that their hosts have then removed.

Only events and notes that every release has written are read.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._protocol.descriptions import CertificateDescription
from ..log import event_index
from ..vault.contract import Vault
from . import known_keys, owner_spellings, records
from .certificate_chains import Leaf
from .key_evidence import Archives

_OWNER_PREFIX = "key owner "
_REMOVED_PREFIX = "removed: "


@dataclass(frozen=True)
class ExportedCertificate:
    """The certificate of an exported key that expires last.

    Attributes:
        owner: The export's owner; or the certificate's subject, if the export has named only its host.
        signs: Whether the key has no archive and its certificate does not allow encryption.
        purposes: Its extended key usages.
    """

    key_id: str
    host: str
    owner: str
    signs: bool
    purposes: tuple[str, ...]
    not_before: str
    not_after: str
    leaf: Leaf

    @property
    def series(self) -> tuple[str, bool, tuple[str, ...]]:
        """What it has in common with the certificates that can succeed it."""
        return owner_spellings.normalize(self.owner), self.signs, self.purposes


def may_be_needed(content: bytes) -> bool:
    """Return whether ``is_needed`` may hold for the event with these bytes, without parsing it."""
    return content.startswith(b'{"action":"export"') or f'"{_REMOVED_PREFIX}'.encode() in content


def is_needed(event: Event) -> bool:
    """Return whether an event reports an export or a removal."""
    return event.outcome == "success" and (event.action == "export" or bool(_list_removed(event)))


def read(
    vault: Vault, archives: Archives, events: Iterable[Event], skipped: Collection[str]
) -> list[ExportedCertificate]:
    """Return a certificate for each delivered key that has one, except for the key IDs in ``skipped``."""
    exports = {key_id: event for key_id, event in _find_delivered(events).items() if key_id not in skipped}
    if not exports:
        return []

    candidates = known_keys.list_certificates(vault, archives, exports)

    certificates = []
    for der in sorted(candidates):
        with contextlib.suppress(FormatError):  # no client accepts a malformed one
            description = describe.describe_certificate(certificate_reading.read_tolerantly(der, ""))
            key_id = description["key_id"]
            if key_id in exports and description["not_before"] and description["not_after"]:
                certificates.append(_describe(der, description, exports[key_id], key_id in archives))

    certificates.sort(key=lambda certificate: certificate.not_after)
    latest = {certificate.key_id: certificate for certificate in certificates}
    return list(latest.values())


def read_all(vault: Vault) -> list[ExportedCertificate]:
    """Return a certificate for each delivered key that has one. This reads the whole log."""
    events, _index = event_index.read_selected(vault, event_index.Selection("export", may_be_needed, is_needed))
    revisions = records.read_valid(vault, _find_delivered(events))
    archives = {key_id: found for key_id, found in revisions.items() if found}
    return read(vault, archives, events, skipped=())


def _find_delivered(events: Iterable[Event]) -> dict[str, Event]:
    """Return, by key ID, the last export before the key was removed."""
    exported = {}
    delivered = {}
    for event in filter(is_needed, events):
        if event.action == "export":
            exported.update({key_id: event for key_id, _detail in event.keys})
        for key_id in _list_removed(event):
            if key_id in exported:
                delivered[key_id] = exported[key_id]
    return delivered


def _list_removed(event: Event) -> list[str]:
    if event.action != "provision":
        return []
    return [key_id for key_id, detail in event.keys if detail.startswith(_REMOVED_PREFIX)]


def _describe(der: bytes, description: CertificateDescription, export: Event, is_archived: bool) -> ExportedCertificate:
    owner = export.detail.removeprefix(_OWNER_PREFIX)
    if owner in ("", export.host):  # the default, which does not tell one recipient from another
        owner = description["subject"] or f"key {description['key_id'][:16]}"
    allows_encryption = not {"keyEncipherment", "keyAgreement"}.isdisjoint(description["key_usage"] or ())
    return ExportedCertificate(
        key_id=description["key_id"],
        host=export.host,
        owner=owner,
        signs=not (is_archived or allows_encryption),
        purposes=tuple(sorted(description["extended_key_usage"] or ())),
        not_before=description["not_before"] or "",
        not_after=description["not_after"] or "",
        leaf=Leaf(der),
    )
