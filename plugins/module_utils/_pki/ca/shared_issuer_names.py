# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report when a member's ``crl_file`` gets the CRL of another key under an issuer name that it shares.

Java and rustls choose a CRL by its issuer's name, and reject the certificate if another key has signed that CRL.
GnuTLS keeps only the latest CRL of a name.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.errors import record_missing_library
from ..._base.formats.key_id_placeholder import PLACEHOLDER
from ..._base.formats.names import escape_controls
from ..._base.messages import Message
from ..._base.playbook_names import choose
from ..._base.remedies import Remedy
from .authority import get_utc_time

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


def check_shared_names(
    present: Sequence[x509.CertificateRevocationList], new: Sequence[x509.CertificateRevocationList], path: str
) -> list[Message]:
    """Return a message for each name with several keys in the ``new`` CRLs, unless the file has all of them already.

    The text is the same for all members, so that Ansible shows it once.
    """
    known_keys = _group_keys(present)
    found = []
    for issuer, keys in _group_keys(new).items():
        if len(keys) > 1 and not keys <= known_keys.get(issuer, set()):
            cause = (
                f"crl_file has the CRLs of {len(keys)} keys of the CA {escape_controls(issuer.rfc4514_string())}. "
                "Java and rustls cannot tell them apart, and reject valid certificates"
            )
            remedy = Remedy(
                f"If such a program reads the file, add {PLACEHOLDER} to that CA's names, and run "
                f"{choose('apply', 'the play that declares it')}; for a root, declare a new one "
                "instead (see docs/reference/ca.md, Former keys of a CA)"
            )
            found.append(Message("shared-issuer-name", cause, remedy, place=path))
    return found


def list_hidden_revocations(crls: Sequence[x509.CertificateRevocationList], path: str) -> list[Message]:
    """Return a message for each name whose latest CRL lacks a revocation of another key, as after a loss of records."""
    by_name: dict[x509.Name, list[x509.CertificateRevocationList]] = {}
    for crl in sorted(crls, key=lambda crl: get_utc_time(crl, "last_update")):
        by_name.setdefault(crl.issuer, []).append(crl)
    found = []
    for issuer, keys in _group_keys(crls).items():
        if len(keys) == 1:  # several CRLs of one key have different scopes
            continue
        *earlier, latest = by_name[issuer]
        hidden: set[int] = set()
        for crl in earlier:
            hidden.update(entry.serial_number for entry in crl)
        hidden.difference_update(entry.serial_number for entry in latest)
        if hidden:
            cause = (
                f"The latest CRL of the CA {escape_controls(issuer.rfc4514_string())} lacks {len(hidden)} "
                "revocation(s) of its former key, so GnuTLS accepts those certificates again"
            )
            found.append(Message("hidden-revocations", cause, place=path))
    return found


def _group_keys(crls: Sequence[x509.CertificateRevocationList]) -> dict[x509.Name, set[bytes | None]]:
    """Return the authority key identifiers of the CRLs, by issuer name."""
    keys: dict[x509.Name, set[bytes | None]] = {}
    for crl in crls:
        for extension in crl.extensions:
            if isinstance(extension.value, x509.AuthorityKeyIdentifier):
                keys.setdefault(crl.issuer, set()).add(extension.value.key_identifier)
    return keys
