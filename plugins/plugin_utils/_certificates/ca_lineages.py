# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize a CA on a host by its key, chain and subject, which its path does not reveal.

A *lineage* has the key identifiers of a CA and of the CAs above it, in hexadecimal, with the root's last. Every
certificate carries that of its issuer, so nothing is stored when it is installed. A CA's present lineage is noted for
the run, and only from its own host's replies.
"""

from __future__ import annotations

import enum
import json
import os
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ...module_utils._pki.ca import ca_replies
from ...module_utils._pki.keys import root_certificates
from .._ansible import run_notes
from .._state.ledger.certificate_chains import MAX_IDENTIFIER_DIGITS

_MAX_LENGTH = 16
_RENEWALS_TOPIC = "expired CAs to renew"


class CaChange(enum.Enum):
    """How a CA differs from the one that has issued a certificate. The value is the reason that a rotation gives."""

    SAME_ROOT = "its CA has a new key or chain under the same root"
    OTHER_ROOT = "its CA now has a root key that is not in its certificate's chain"
    RENAMED = "its CA has a new name"
    RENAMED_ROOT = "its CA is a root that has a new name"


class Subject(NamedTuple):
    """The subject of a CA, as ``ca_replies.hash_names`` identifies it."""

    name_id: str
    is_root: bool


def read_subject(certificate: bytes) -> Subject:
    """Return the subject of a CA's DER certificate, or raise FormatError."""
    subject, _issuer = ca_replies.hash_names(certificate)
    return Subject(subject, root_certificates.is_root(certificate))


def compare_names(issuer_name: str, present: Subject | None) -> CaChange | None:
    """Return whether a CA was renamed since it issued a certificate; None if it was not, or a name is unknown."""
    if not issuer_name or present is None or issuer_name == present.name_id:
        return None
    return CaChange.RENAMED_ROOT if present.is_root else CaChange.RENAMED


def build(identifiers: Iterable[str]) -> list[str]:
    """Return a lineage without missing identifiers, and without the repetition of a root that names itself."""
    distinct = dict.fromkeys(identifier[:MAX_IDENTIFIER_DIGITS] for identifier in identifiers if identifier)
    return list(distinct)[:_MAX_LENGTH]


def compare(installed: Sequence[str], present: Sequence[str]) -> CaChange | None:
    """Return how a CA has changed since it issued a certificate; None if it has not, or a lineage is unknown."""
    if not installed or not present:
        return None
    # A file may omit the chain, and a CA may gain or drop a cross-signed certificate.
    is_same_path = set(installed) <= set(present) or set(present) <= set(installed)
    if installed[0] == present[0] and is_same_path:
        return None
    return CaChange.SAME_ROOT if installed[-1] in present else CaChange.OTHER_ROOT


def name_ca(host: str, certificate: str) -> str:
    """Return the name under which the CA with this certificate file is noted."""
    return f"{host}:{os.path.normpath(os.path.expanduser(certificate))}"


def announce(ca: str, identifiers: Iterable[str], subject: Subject) -> None:
    """Note a CA's present lineage and subject for the other hosts of the run."""
    lineage = build(identifiers)
    if (lineage, subject) != read(ca):
        number = len(run_notes.read(_name_topic(ca)))
        run_notes.add(_name_topic(ca), json.dumps([number, lineage, subject]))


def read(ca: str) -> tuple[list[str], Subject | None]:
    """Return the lineage and subject that a CA's host has last reported in this run; empty if it has not answered."""
    notes = [json.loads(note) for note in run_notes.read(_name_topic(ca))]
    if not notes:
        return [], None
    _number, lineage, subject = max(notes)
    return list(lineage), Subject(*subject)


def announce_keys(ca: str, identifiers: Iterable[str]) -> None:
    """Note the identifiers of the present and former keys that a CA's host has reported."""
    for identifier in identifiers:
        run_notes.add(_name_keys_topic(ca), identifier[:MAX_IDENTIFIER_DIGITS])


def list_keys(ca: str) -> set[str]:
    """Return the identifiers of all keys that a CA's host has reported for it in this run."""
    identifiers = run_notes.read(_name_keys_topic(ca))
    for note in run_notes.read(_name_topic(ca)):
        _number, lineage, _subject = json.loads(note)
        identifiers.update(lineage[:1])
    return identifiers


def announce_overdue_renewal(ca: str) -> None:
    """Note in check mode that a CA has no valid certificate, and that a real run would have renewed it by now."""
    run_notes.add(_RENEWALS_TOPIC, ca)


def has_overdue_renewal(ca: str) -> bool:
    """Return whether only check mode has left a CA without a valid certificate."""
    return ca in run_notes.read(_RENEWALS_TOPIC)


def _name_topic(ca: str) -> str:
    return f"lineage {ca}"


def _name_keys_topic(ca: str) -> str:
    return f"keys of {ca}"
