# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the fleet's certificates and disk keys for audit.json, and name the states of keys as NIST SP 800-57 does."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import cast

from ....module_utils._protocol.fleet_audit import DiskKeyRow, FleetCertificateRow
from ....module_utils._protocol.private_key_info import SUCCESSOR
from ..._state.ledger import slot_notes
from ..host_survey import host_rows
from ..host_survey.survey import HostSurvey, ObservedCertificate, ObservedKey
from . import declared_usage, kept_files, key_findings
from .fleet_facts import ObservedVault

COMPROMISED = "compromised"
ACTIVE = "active"
PRE_ACTIVATION = "pre-activation"
DEACTIVATED = "deactivated"


@dataclass
class _FleetCertificateRow:
    """The fields of FleetCertificateRow. Instance dictionaries share their keys, which saves memory."""

    key_id: str
    algorithm: str | None
    subject: str
    issuer: str | None
    serial: str | None
    signature_algorithm: str | None
    not_before: str | None
    not_after: str | None
    usage: str | None
    locations: list[str]


def find_key_state(key: ObservedKey, vault: ObservedVault | None) -> str | None:
    """Return the state of a key at one location, or None: nothing shows whether an undeclared key is in use."""
    if vault and key.key_id in vault.banned:
        return COMPROMISED
    if kept_files.is_predecessor(key, vault):
        return DEACTIVATED
    if key.kept_as == SUCCESSOR:
        return PRE_ACTIVATION
    if kept_files.is_in_use(key):
        return ACTIVE
    return None


def list_certificates(hosts: Sequence[HostSurvey]) -> list[FleetCertificateRow]:
    """List each certificate once. Copies must agree in every detail, so that no host describes another's."""
    rows: dict[tuple[object, ...], FleetCertificateRow] = {}
    for host in hosts:
        for certificate in host.certificates:
            if certificate.kind != "certificate":
                continue
            row = _describe_certificate(certificate)
            first = rows.setdefault(list_details(row), row)
            if first is not row:
                first["locations"] += row["locations"]
    return list(rows.values())


def list_details(row: FleetCertificateRow) -> tuple[object, ...]:
    """Return the values that identify a certificate: all but its locations."""
    return tuple(value for name, value in row.items() if name != "locations")


def _describe_certificate(certificate: ObservedCertificate) -> FleetCertificateRow:
    usages = declared_usage.read_certificate_usages(certificate, certificate.algorithm)
    paths = (certificate.source, *certificate.other_paths)
    row = _FleetCertificateRow(
        key_id=certificate.key_id,
        algorithm=certificate.algorithm,
        subject=certificate.subject,
        issuer=certificate.issuer,
        serial=certificate.serial,
        signature_algorithm=certificate.signature_algorithm,
        not_before=certificate.not_before,
        not_after=certificate.not_after,
        usage="dual" if len(usages) > 1 else min(usages, default=None),
        locations=[f"{certificate.host}:{path}" for path in paths],
    )
    return cast(FleetCertificateRow, vars(row))


def list_disk_keys(hosts: Sequence[HostSurvey], vault: ObservedVault | None) -> list[DiskKeyRow]:
    """List the current disk key of each volume of these hosts."""
    if vault is None:
        return []
    rows = []
    for host in hosts:
        notes = vault.survey.slot_notes.get(host.name, ())
        for note in slot_notes.find_current(notes).values():
            row = DiskKeyRow(
                host=host.name,
                device=host_rows.require_text(note.device),
                key_id=note.key_id,
                state=_find_disk_key_state(note, vault),
                archived=bool(key_findings.is_archived(note.key_id, vault)),
            )
            rows.append(row)
    return rows


def _find_disk_key_state(note: slot_notes.SlotNote, vault: ObservedVault) -> str | None:
    if note.key_id in vault.banned:
        return COMPROMISED
    if note.state == slot_notes.STALE:
        return DEACTIVATED
    return ACTIVE if note.is_checked else None
