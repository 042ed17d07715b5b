# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evidence that an archived key signs, and whether an adversary could have forged it (retroactive detection).

Only evidence that a trusted authority or the key itself must have made freezes a key (docs/reference/audit.md):

1. A certificate whose usage signs and which chains to a configured trust anchor, each link verified.
2. A certificate or request whose usage signs and which the key itself has signed.
3. An entry of the signing register with the key's own proof.

Anything else, such as a certificate that anybody may have made, or a line in somebody's ``authorized_keys``, raises the
alarm and freezes nothing: otherwise whoever can write a file on any host could block the recovery of another's key.
Dates do not matter: an expired certificate shows just as well what the key was for.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import chain, islice, zip_longest
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.certificate_signature import is_signed_by
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.agent_certificate import read_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading as certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import declared_usage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import CertificateSeen, KeySeen

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)

#: Most links from a certificate to its anchor, keys of authorities with the same name, and authorities.
_DEPTH, _WIDTH, _AUTHORITIES = 8, 20, 5000


@dataclass(frozen=True)
class Evidence:
    """One piece of evidence that a key signs.

    Attributes:
        text: what it is and where it is. An alarm is written once for the same texts, so another wording would repeat
            the alarms of every vault.
        proof: why nobody but an authority or the key's holder can have made it, or None: then it only raises the alarm.
        attachments: what a later reader verifies it with (DER): the certificate or request, then each authority's
            certificate up to the anchor.
    """

    text: str
    proof: str | None = None
    attachments: tuple[bytes, ...] = ()


@dataclass(frozen=True)
class Chain:
    """The authorities above a certificate: name of the anchor, and their certificates (DER), the anchor's last."""

    anchor: str
    certificates: tuple[bytes, ...]


class Anchors:
    """The configured trust anchors, and the authorities below them of which the hosts sent certificates.

    An adversary may craft certificates that are expensive to follow. So authorities are verified in a few rounds from
    the anchors downwards, and issuers are never followed upwards. Only verified authorities take a place under their
    name, one for each key, so no number of false or renewed certificates displaces a true authority.
    """

    def __init__(self, pems: Iterable[str], certificates: Iterable[CertificateSeen] = ()) -> None:
        self._trusted: dict[Any, dict[bytes, tuple[Any, Chain]]] = {}
        anchors = [_load_anchor(der) for der in read_certificates(pems, "trust_anchors")]
        for authority, name in anchors:
            self._trust(authority, Chain(name, (_decode(authority),)))
        waiting = _list_authorities(certificates) if anchors else []
        for dummy in range(_DEPTH):
            named = [(authority, self.chain_of(authority)) for authority in waiting]
            for authority, above in named:
                if above:
                    self._trust(authority, Chain(above.anchor, (_decode(authority), *above.certificates)))
            waiting = [authority for authority, above in named if not above]
            if len(waiting) == len(named):
                break

    def chain_of(self, certificate: Any) -> Chain | None:
        """The authorities above the certificate up to an anchor, or None."""
        for key, above in self._trusted.get(certificate.issuer, {}).values():
            if is_signed_by(certificate, key):
                return above
        return None

    def _trust(self, certificate: Any, chain: Chain) -> None:
        key = certificate.public_key()
        name = _encode_public_key(key)
        same = self._trusted.setdefault(certificate.subject, {})
        if name not in same and len(same) < _WIDTH:
            same[name] = (key, chain)


def _list_authorities(certificates: Iterable[CertificateSeen]) -> list[x509.Certificate]:
    """Certificates of authorities, each once: the first of every host, then the second of every host, and so on.

    So a host that sends very many takes no place from the others.
    """
    by_host: dict[str, list[bytes]] = {}
    for certificate in certificates:
        if certificate.ca and certificate.der:
            by_host.setdefault(certificate.host, []).append(certificate.der)
    contents = dict.fromkeys(der for der in chain.from_iterable(zip_longest(*by_host.values())) if der)
    loaded = (_load(x509.load_der_x509_certificate, content) for content in islice(contents, _AUTHORITIES))
    return [authority for authority in loaded if authority is not None and _may_issue(authority)]


def find_evidence(
    places: Sequence[KeySeen], certificates: Iterable[CertificateSeen], anchors: Anchors
) -> list[Evidence]:
    """All evidence on the hosts that this archived key signs; what cannot be forged comes first.

    Args:
        places: where the private key is.
        certificates: every certificate and request for the key, on whatever host.
    """
    evidence: dict[str, Evidence] = {}
    for certificate in certificates:
        if signing := declared_usage.list_signing_uses(certificate):
            new = _make_from_certificate(certificate, signing, anchors)
            evidence.setdefault(hashlib.sha256(certificate.der or new.text.encode()).hexdigest(), new)
    for key in places:
        if key.usage in declared_usage.usages.SIGNING and not key.allows_everything:
            evidence[f"usage {key.host} {key.place}"] = Evidence(
                f"{key.host}:{key.place} carries the usage {key.usage}"
            )
        for use in key.ssh_uses:
            evidence[f"ssh {key.host} {use}"] = Evidence(f"it stands for SSH in {key.host}:{use}")
    return sorted(evidence.values(), key=lambda piece: (piece.proof is None, piece.text))


def _make_from_certificate(certificate: CertificateSeen, signing: Sequence[str], anchors: Anchors) -> Evidence:
    text = f"{certificate.kind} {certificate.host}:{certificate.source} allows {', '.join(signing)}"
    loaded = _load_or_none(certificate) if certificate.der else None
    if loaded is None:
        return Evidence(text)
    proof, above = _try_reading(lambda: _find_proof(loaded, certificate, anchors), (None, ()))
    return Evidence(text, proof, (certificate.der, *above)) if proof else Evidence(text)


def _find_proof(loaded: Any, certificate: CertificateSeen, anchors: Anchors) -> tuple[str | None, tuple[bytes, ...]]:
    """Why nobody but an authority or the key's holder can have made it, and the authorities' certificates."""
    # The host's facts about these bytes are not trusted: key and usage are read again.
    if identity.key_id_of_public_key(loaded.public_key()) != certificate.key_id or not _really_signs(
        loaded, certificate.kind
    ):
        return None, ()
    if is_signed_by(loaded, loaded.public_key()):
        return "the key itself has signed it", ()
    above = anchors.chain_of(loaded) if certificate.kind == "certificate" else None
    return (f"it chains to the trust anchor {above.anchor}", above.certificates) if above else (None, ())


def _really_signs(loaded: Any, kind: str) -> bool:
    """Whether the certificate's or request's own bytes allow signing."""
    try:
        usage = loaded.extensions.get_extension_for_class(x509.KeyUsage).value
    except x509.ExtensionNotFound:
        return kind == "certificate" and not certificates.read_tolerantly(_decode(loaded), kind).is_for_efs
    return usage.digital_signature or usage.content_commitment or usage.key_cert_sign or usage.crl_sign


def _load_or_none(certificate: CertificateSeen) -> Any:
    """The certificate or request, or None when the library cannot read it."""
    is_request = certificate.kind != "certificate"
    return _load(x509.load_der_x509_csr if is_request else x509.load_der_x509_certificate, certificate.der)


def _load(load: Callable[[bytes], Any], content: bytes) -> Any:
    return _try_reading(lambda: load(content), None)


def _try_reading(read: Callable[[], Any], otherwise: Any) -> Any:
    """What ``read`` returns, or ``otherwise`` when the library cannot parse somebody's certificate."""
    try:
        return read()
    # The library's exceptions for malformed certificates have no common class: some derive from Exception alone.
    # Catching all is safe: the certificate then proves nothing, so it freezes nothing, and the alarm is raised anyway.
    except Exception:  # noqa: BLE001
        return otherwise


def _load_anchor(der: bytes) -> tuple[Any, str]:
    """The certificate and its name."""
    loaded = _load(x509.load_der_x509_certificate, der)
    # With an unreadable key or name, it could never end a chain.
    name = (
        _try_reading(lambda: _encode_public_key(loaded.public_key()) and loaded.subject.rfc4514_string(), None)
        if loaded
        else None
    )
    if name is None:
        raise OptionError("trust_anchors: the key or the name of a certificate cannot be read; remove that certificate")
    return loaded, name


def _decode(certificate: Any) -> bytes:
    return certificate.public_bytes(serialization.Encoding.DER)


def _encode_public_key(key: Any) -> bytes:
    return key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def _may_issue(certificate: Any) -> bool:
    """Whether it is an authority's, and can be parsed as far as it is needed later."""
    return bool(_try_reading(lambda: _is_authority(certificate), False))


def _is_authority(certificate: Any) -> bool:
    _encode_public_key(certificate.public_key())
    named = [certificate.subject, certificate.issuer]
    extensions = {extension.oid: extension.value for extension in certificate.extensions}
    usage = extensions.get(x509.KeyUsage.oid)
    constraints = extensions.get(x509.BasicConstraints.oid)
    return all(named) and constraints is not None and constraints.ca and (usage is None or usage.key_cert_sign)
