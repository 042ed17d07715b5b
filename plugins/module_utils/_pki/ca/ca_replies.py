# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse a CA's reply in any common format, and find the key's certificate and its certification path in it.

Nothing is trusted here: the controller validates the resulting path (plugin_utils/_certificates/issued.py).
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from ..._base.errors import FormatError
from ..._base.formats import canonical, times, x509_loading
from ..._protocol.descriptions import ChainLink
from ..discovery import describe
from ..keys import ber, certificate_parts, der, pem, root_certificates
from ..usage import certificate_reading
from ..usage.key_evidence import CertificateFacts

_SIGNED_DATA = der.oid("1.2.840.113549.1.7.2")
#: AD CS labels its PKCS#7 as CERTIFICATE.
_LABELS = (*pem.CERTIFICATE, *pem.CSR, "PKCS7", "CMS", "PKCS #7 SIGNED DATA")
_BASE64 = re.compile(rb"M[A-Za-z0-9+/]{40,}={0,2}")
_TAGGED_0 = 0xA0
#: A path costs up to the square of this in signature checks.
_MAX_CERTIFICATES = 200


@dataclass(frozen=True)
class _Candidate:
    facts: CertificateFacts
    subject: bytes
    issuer: bytes
    is_current: bool
    not_after: str
    issuer_key_identifier: bytes

    @property
    def link(self) -> tuple[bytes, str, bytes, bytes]:
        """The names and keys of subject and issuer, which a renewed certificate shares."""
        return self.subject, self.facts.key_id, self.issuer, self.issuer_key_identifier


def parse(data: bytes, source: str) -> tuple[CertificateFacts, ...]:
    """Return all certificates and CSRs in PEM, DER or base64 data, bare or in PKCS#7, or raise FormatError."""
    blocks = []
    try:
        for block in _split_objects(data):
            blocks += _unwrap_pkcs7(block)
    except FormatError as error:
        raise FormatError(f"{source}: no certificate can be read from it: {error}") from error
    if not 0 < len(blocks) <= _MAX_CERTIFICATES:
        raise FormatError(f"{source}: it contains {len(blocks)} certificates; expected 1 to {_MAX_CERTIFICATES}")
    return tuple(certificate_reading.read_der(block, source) for block in blocks)


def _split_objects(data: bytes) -> list[bytes]:
    """Return the binary objects in PEM, base64 or concatenated DER data, or raise FormatError."""
    if pem.looks_like_pem(data):
        blocks = [block.content for block in pem.split(data) if block.label in _LABELS]
        if blocks:
            return blocks
    else:
        compact = b"".join(data.split())
        if _BASE64.fullmatch(compact):  # as EST sends it (RFC 7030)
            return [canonical.decode_base64(compact.decode())]
        if data[:2] == b"\x30\x80":  # PKCS#7 of indefinite length
            return [data]
        if der.looks_like_sequence(data):
            return [element.whole for element in der.read(der.write(der.SEQUENCE, data)).children()]
    raise FormatError(pem.explain_missing_block(pem.normalize_text(data), "CERTIFICATE"))


def _unwrap_pkcs7(block: bytes) -> list[bytes]:
    """Return the certificates of a SignedData (RFC 5652 section 5.1), or else the block itself."""
    if _SIGNED_DATA not in block[:20]:
        return [der.read_first(block).whole]

    content = der.read_sequence(ber.to_der(block))[-1].expect(_TAGGED_0)
    certificates = []
    for field in der.read_sequence(content.body):
        if field.tag == _TAGGED_0:
            certificates += [choice.whole for choice in field.children() if choice.tag == der.SEQUENCE]
    return certificates


def build_path(reply: Sequence[CertificateFacts], key_id: str) -> tuple[CertificateFacts, ...]:
    """Return the key's certificate, followed by the CA certificates of all its paths in the CA's reply.

    If the reply has no certificate for the key, the result begins with another one; the caller must check.
    """
    by_der = {}
    for path in list_paths(reply, key_id):
        by_der.update({facts.der: facts for facts in path})
    return tuple(by_der.values())


def list_paths(reply: Sequence[CertificateFacts], key_id: str) -> list[tuple[CertificateFacts, ...]]:
    """Return the best path from the key's certificate upwards, and one for each further CA that has cross-signed."""
    unique = {facts.der: facts for facts in reply if facts.kind == certificate_parts.CERTIFICATE}
    candidates = [_build_candidate(facts) for facts in unique.values()]
    if not candidates:
        return []

    def rank(candidate: _Candidate) -> tuple[bool, bool, str]:
        """Return a sort key: prefer a currently valid certificate, then an end entity's, then the latest expiry."""
        return candidate.is_current, not candidate.facts.is_authority, candidate.not_after

    matching = [candidate for candidate in candidates if candidate.facts.key_id == key_id]
    paths = [_complete_path([max(matching or _list_leaves(candidates), key=rank)], candidates)]
    while branch := _find_branch(paths, candidates):
        paths.append(_complete_path(branch, candidates))
    return [_list_facts(path) for path in paths]


def find_chain_expiry(certificates: Sequence[CertificateFacts]) -> str | None:
    """Return when the longest-lived path of the first certificate's issuers expires, or None without issuers."""
    path_ends = []
    for path in list_paths(certificates, certificates[0].key_id):
        expiry_times = [describe.describe_certificate(issuer)["not_after"] for issuer in path[1:]]
        path_ends.append(min(filter(None, expiry_times), default=""))
    return max(path_ends, default="") or None


def describe_chain(certificates: Sequence[CertificateFacts]) -> list[ChainLink]:
    """Describe the CA certificates on all paths from the first certificate upwards."""
    if len(certificates) == 1:
        return []
    links = []
    for issuer in build_path(certificates, certificates[0].key_id)[1:]:
        _own, identifier = certificate_parts.read_key_identifiers(issuer.der)
        links.append(ChainLink(digest=canonical.hash_bytes(issuer.der), ca_id=identifier.hex()))
    return links


def _list_leaves(candidates: Sequence[_Candidate]) -> Sequence[_Candidate]:
    """Return the certificates with which a chain can begin. A valid issuer must not stand in for an expired one."""
    end_entities = [candidate for candidate in candidates if not candidate.facts.is_authority]
    issuers = {candidate.issuer for candidate in candidates if candidate.issuer != candidate.subject}
    lowest_cas = [candidate for candidate in candidates if candidate.subject not in issuers]
    return end_entities or lowest_cas or candidates


def _list_facts(path: Sequence[_Candidate]) -> tuple[CertificateFacts, ...]:
    return tuple(candidate.facts for candidate in path)


def _complete_path(path: list[_Candidate], candidates: Sequence[_Candidate]) -> list[_Candidate]:
    while issuer := _find_issuer(path, candidates):
        path.append(issuer)
    return path


def _find_branch(paths: Sequence[list[_Candidate]], candidates: Sequence[_Candidate]) -> list[_Candidate]:
    """Return the start of a path, up to a valid certificate that one of its CAs has from a further issuer, or []."""
    used_links: set[object] = set()
    for path in paths:
        used_links.update(certificate.link for certificate in path)
    unused = [candidate for candidate in candidates if candidate.is_current and candidate.link not in used_links]
    for path in paths:
        for depth, ca in enumerate(path[1:], 1):
            subjects = {certificate.subject for certificate in path[: depth + 1]}
            for candidate in unused:
                is_same_ca = candidate.subject == ca.subject and candidate.facts.key_id == ca.facts.key_id
                if is_same_ca and candidate.issuer not in subjects:
                    return [*path[:depth], candidate]
    return []


def format_unused_subjects(reply: Sequence[CertificateFacts], path: Sequence[CertificateFacts]) -> str:
    """Return the subjects of the certificates in a CA's reply that are not in the path, for a message."""
    used = {facts.der for facts in path}
    subjects = []
    for facts in reply:
        if facts.kind == certificate_parts.CERTIFICATE and facts.der not in used:
            subjects.append(str(describe.describe_certificate(facts)["subject"]))
    return "; ".join(dict.fromkeys(subjects))


def _build_candidate(facts: CertificateFacts) -> _Candidate:
    """Extract the names and validity that path building needs from a certificate."""
    issuer, _validity, subject = certificate_parts.read(facts.der, tolerant=True).fields[2:5]
    description = describe.describe_certificate(facts)
    not_before = description["not_before"] or ""
    not_after = description["not_after"] or ""
    is_current = not_before <= times.format_time(times.now()) < not_after
    _own, issuer_key = certificate_parts.read_key_identifiers(facts.der)
    return _Candidate(
        facts,
        certificate_parts.normalize_name(subject),
        certificate_parts.normalize_name(issuer),
        is_current,
        not_after,
        issuer_key,
    )


def hash_names(certificate: bytes) -> tuple[str, str]:
    """Return 16 digits that identify the subject of a DER certificate, and 16 for its issuer. Raise FormatError."""
    issuer, _validity, subject = certificate_parts.read(certificate, tolerant=True).fields[2:5]
    return _hash_name(subject), _hash_name(issuer)


def _hash_name(name: der.Element) -> str:
    return canonical.hash_bytes(certificate_parts.normalize_name(name))[:16]


def _find_issuer(path: Sequence[_Candidate], candidates: Sequence[_Candidate]) -> _Candidate | None:
    """Return the best issuer for the path's last certificate, or None. Without proof, identifiers decide."""
    last = path[-1]
    used = {(certificate.subject, certificate.facts.key_id) for certificate in path}
    used_subjects = {certificate.subject for certificate in path}
    named = [candidate for candidate in candidates if candidate.subject == last.issuer]
    issuers = named
    if len(named) > 1:
        signers = [candidate for candidate in named if _has_signed(candidate, last)]
        issuers = signers or [candidate for candidate in named if _has_identifier(candidate, last)] or named
    unused = [issuer for issuer in issuers if (issuer.subject, issuer.facts.key_id) not in used]

    def rank(candidate: _Candidate) -> tuple[bool, bool, bool]:
        """Prefer a currently valid issuer, then a cross-signed one, then a root."""
        # Prefer a cross-signed certificate to a root, so that the path serves clients that trust either root.
        is_root = root_certificates.is_root(candidate.facts.der)
        extends_path = not is_root and candidate.issuer not in used_subjects
        return candidate.is_current, extends_path, is_root

    return max(unused, key=rank, default=None)


def _has_identifier(issuer: _Candidate, certificate: _Candidate) -> bool:
    """Return whether a certificate's authority key identifier names this issuer's key."""
    identifier, _above = certificate_parts.read_key_identifiers(issuer.facts.der)
    return bool(identifier) and identifier == certificate.issuer_key_identifier


def _has_signed(issuer: _Candidate, certificate: _Candidate) -> bool:
    # Not at the top: loading x509 takes about 50 ms per call, and the names are rarely ambiguous.
    from ..keys import certificate_signature

    try:
        with x509_loading.translate_errors():
            signed = x509_loading.load_certificate(certificate.facts.der)
            issuer_key = x509_loading.load_certificate(issuer.facts.der).public_key()
            return certificate_signature.is_signed_by(signed, issuer_key)
    except FormatError:  # an extra certificate may be of any kind
        return False
