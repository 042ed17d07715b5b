# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the entries of a member's ``ca_file`` or ``crl_file`` with those that are to replace them.

An entry stands for one key of a CA under one name. A renewed root or a newer CRL of both therefore drops nothing.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from ..._base.errors import record_missing_library
from ..._base.formats import times
from ..._base.formats.names import escape_controls
from . import crl_sets, trusted_cas
from .authority import get_utc_time

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class Entry:
    """A root or a CRL.

    Attributes:
        name: The CA's name.
        ca_id: The key identifier by which certificates refer to the CA, in hexadecimal; empty if it has none.
        key_id: The ID of a root's key; empty for a CRL.
    """

    name: str
    ca_id: str
    key_id: str
    text: str = field(compare=False, repr=False)
    description: str = field(compare=False)
    has_expired: bool = field(compare=False)


def of_root(root: x509.Certificate) -> Entry:
    """Return the entry for a root certificate."""
    return Entry(
        name=root.subject.rfc4514_string(),
        ca_id=trusted_cas.read_identifier(root),
        key_id=trusted_cas.read_key_id(root),
        text=trusted_cas.encode(root),
        description=f"the root {trusted_cas.describe(root)}",
        has_expired=get_utc_time(root, "not_valid_after") <= times.now(),
    )


def of_crl(crl: x509.CertificateRevocationList) -> Entry:
    """Return the entry for a CRL."""
    name = crl.issuer.rfc4514_string()
    return Entry(
        name=name,
        ca_id=trusted_cas.read_issuer_identifier(crl),
        key_id="",
        text=trusted_cas.encode(crl),
        description=escape_controls(f"the CRL of {name}"),
        has_expired=crl_sets.expires_by(crl, times.now()),
    )


def list_missing(present: Sequence[Entry], wanted: Sequence[Entry]) -> list[Entry]:
    """Return the present entries for which there is no wanted one."""
    replaced = set(wanted)
    return [entry for entry in present if entry not in replaced]
