# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Reads a CA's reply in the forms that CAs send, and finds the key's certificate and its path in it.

Nothing is trusted here: the controller validates the path that comes out (plugin_utils/_certificates/issued.py).
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import (
    ber,
    certificate_parts,
    certificate_signature,
    der,
    pem,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
except ImportError as error:
    note_missing_library(error)

_SIGNED_DATA = der.oid("1.2.840.113549.1.7.2")
#: AD CS labels its PKCS#7 as CERTIFICATE.
_LABELS = (*pem.CERTIFICATE, *pem.REQUEST, "PKCS7", "CMS", "PKCS #7 SIGNED DATA")
_BASE64 = re.compile(rb"M[A-Za-z0-9+/]{40,}={0,2}")
_TAGGED_0 = 0xA0
#: A path costs up to the square of this in signature checks.
_MOST = 200


@dataclass(frozen=True)
class _Candidate:
    facts: CertificateFacts
    subject: bytes
    issuer: bytes
    is_current: bool
    end: str


def parse(data: bytes, source: str) -> tuple[CertificateFacts, ...]:
    """All certificates and CSRs in PEM, DER or base64, each alone or in PKCS#7; raises FormatError."""
    try:
        blocks = [part for block in _split(data) for part in _unwrap(block)]
    except FormatError as error:
        raise FormatError(f"{source}: no certificate can be read from it: {error}") from error
    if not 0 < len(blocks) <= _MOST:
        raise FormatError(f"{source}: it contains {len(blocks)} certificates; expected 1 to {_MOST}")
    return tuple(certificate_reading.read_der(block, source) for block in blocks)


def _split(data: bytes) -> list[bytes]:
    if pem.looks_like_pem(data):
        pieces = [piece.content for piece in pem.split(data) if piece.label in _LABELS]
        if pieces:
            return pieces
    elif _BASE64.fullmatch(bare := b"".join(data.split())):  # as EST sends it (RFC 7030)
        return [canonical.decode(bare.decode())]
    elif data[:2] == b"\x30\x80":  # PKCS#7 of indefinite length
        return [data]
    elif data[:1] == b"\x30":
        return [element.whole for element in der.read(der.write(der.SEQUENCE, data)).children()]
    raise FormatError(pem.explain_none(pem.remove_nuls(data), "CERTIFICATE"))


def _unwrap(block: bytes) -> list[bytes]:
    """The certificates of a SignedData (RFC 5652 section 5.1), or else the block itself."""
    if _SIGNED_DATA not in block[:20]:
        return [der.read_first(block).whole]
    content = der.read_sequence(ber.to_der(block))[-1].expect(_TAGGED_0)
    sets = [field for field in der.read_sequence(content.body) if field.tag == _TAGGED_0]
    return [choice.whole for field in sets for choice in field.children() if choice.tag == der.SEQUENCE]


def build_path(parts: Sequence[CertificateFacts], key_id: str) -> tuple[CertificateFacts, ...]:
    """The key's certificate, then each issuer that the reply has.

    Without a certificate of the key, the path begins with another one, which the validation then refuses.
    """
    unique = {part.der: part for part in parts if part.kind == certificate_parts.CERTIFICATE}
    candidates = [_make_candidate(part) for part in unique.values()]
    if not candidates:
        return ()
    own = [one for one in candidates if one.facts.key_id == key_id]
    path = [max(own or candidates, key=lambda one: (one.is_current, not one.facts.is_authority, one.end))]
    while above := _find_issuer(path, candidates):
        path.append(above)
    return tuple(one.facts for one in path)


def name_unused(parts: Sequence[CertificateFacts], path: Sequence[CertificateFacts]) -> str:
    """The subjects of the certificates that are not in the path."""
    used = {part.der for part in path}
    unused = [part for part in parts if part.kind == certificate_parts.CERTIFICATE and part.der not in used]
    return "; ".join(dict.fromkeys(str(describe.describe_certificate(part)["subject"]) for part in unused))


def _make_candidate(facts: CertificateFacts) -> _Candidate:
    issuer, dummy, subject = certificate_parts.read(facts.der, tolerant=True).fields[2:5]
    shown = describe.describe_certificate(facts)
    begin = shown["not_before"] or ""
    end = shown["not_after"] or ""
    return _Candidate(facts, _fold(subject), _fold(issuer), begin <= times.write_time(times.now()) < end, end)


def _fold(name: der.Element) -> bytes:
    """A name without its string types, which may differ between a subject and the issuer that names it."""
    pairs = (pair.children() for part in name.children() for pair in part.children())
    return b"\0".join(field.body for pair in pairs for field in pair)


def _find_issuer(path: Sequence[_Candidate], candidates: Sequence[_Candidate]) -> _Candidate | None:
    """The best certificate with the issuer's name. If its signature fails, the validation says so."""
    last = path[-1]
    seen = {(one.subject, one.facts.key_id) for one in path}
    named = [one for one in candidates if one.subject == last.issuer]
    signers = [one for one in named if _has_signed(one, last)]
    names = {subject for subject, dummy in seen}

    def rank(one: _Candidate) -> tuple[bool, bool, bool]:
        # A cross-signed certificate goes before a root: the path then serves those who trust either root.
        return one.is_current, one.issuer not in {*names, one.subject}, one.issuer == one.subject

    return max((one for one in signers or named if (one.subject, one.facts.key_id) not in seen), key=rank, default=None)


def _has_signed(issuer: _Candidate, certificate: _Candidate) -> bool:
    try:
        signed, above = (x509.load_der_x509_certificate(one.facts.der) for one in (certificate, issuer))
        return certificate_signature.is_signed_by(signed, above.public_key())
    except (ValueError, UnsupportedAlgorithm, x509.InvalidVersion):  # an extra certificate may be of any kind
        return False
