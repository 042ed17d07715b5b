# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Apply ``keyops_vouched_certificates`` to the certificates of all hosts, and report each one that it covers.

A vouched certificate is no evidence of usage (declared_usage.py), and remains its key's certificate in every other
check. A listed certificate is not vouched for if other evidence contradicts the operator:

- It has no key usage and is inside its key's own PEM file. Programs that also sign use that layout. The exception
  is a key with both its usage mark and a receipt, because recovery writes such a file.
- Its key has issued a certificate for another key.

Such a certificate raises an alarm, but freezes nothing: otherwise, any host could block a recovery by lying about a
file. All other evidence of signing, such as a second certificate or a use for SSH, is evaluated as without the list.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._lifecycle.pkcs12 import pkcs12_keys
from ....module_utils._pki.keys import certificate_signature, der
from ....module_utils._pki.usage import certificate_reading, vouched_certificates
from ..host_survey.survey import HostSurvey, ObservedCertificate, ObservedKey
from . import finding_kinds, fleet_keys
from .fleet_facts import Finding

#: The most certificates with one issuer name whose signatures are compared with the key of a listed certificate.
_MAX_ISSUED_PER_NAME = 100


def mark_certificates(hosts: Sequence[HostSurvey], vouched: Collection[str]) -> tuple[HostSurvey, ...]:
    """Return the hosts with ``is_listed`` and ``objection`` set in each certificate that ``vouched`` covers."""
    if not vouched:
        return tuple(hosts)

    listed: list[ObservedCertificate] = []
    for host in hosts:
        listed += [certificate for certificate in host.certificates if _is_listed(certificate, vouched)]
    listed += _find_altered_copies(hosts, listed)
    objections = _find_issuing_keys(hosts, listed) | _find_combined_files(hosts, frozenset(listed))

    marked = {}
    for certificate in listed:
        marked[certificate] = replace(certificate, is_listed=True, objection=objections.get(certificate.key_id))
    return tuple(_mark_host(host, marked) for host in hosts)


def _is_listed(certificate: ObservedCertificate, vouched: Collection[str]) -> bool:
    """Return whether the list covers a certificate.

    If the host has sent the content, only the content counts. It could freeze the key, so its description is not
    trusted.
    """
    if not certificate.content:
        return any(entry in vouched for entry in certificate.vouching_entries)
    try:
        facts = certificate_reading.read_tolerantly(certificate.content, certificate.source)
        entries = vouched_certificates.read_covering_entries(facts)
    except FormatError:
        return False
    return any(entry in vouched for entry in entries)


def _find_altered_copies(
    hosts: Sequence[HostSurvey], listed: Sequence[ObservedCertificate]
) -> list[ObservedCertificate]:
    """Return the certificates that differ from a listed one only outside their signed part.

    Anyone can encode an ECDSA signature in a second valid way. That changes the fingerprint, but must freeze no key.
    """
    known = frozenset(listed)
    key_ids = {certificate.key_id for certificate in known}
    signed_parts = {_read_signed_part(certificate) for certificate in known} - {None}
    copies = []
    for host in hosts:
        for certificate in host.certificates:
            is_candidate = certificate.key_id in key_ids and certificate not in known
            if is_candidate and _read_signed_part(certificate) in signed_parts:
                copies.append(certificate)
    return copies


def _read_signed_part(certificate: ObservedCertificate) -> bytes | None:
    """Return the DER of a certificate's tbsCertificate, or None if its content is missing or malformed."""
    try:
        fields = der.read_sequence(certificate.content)
    except FormatError:
        return None
    return fields[0].whole if fields else None


def _find_combined_files(hosts: Sequence[HostSurvey], listed: Collection[ObservedCertificate]) -> dict[str, str]:
    """Return, by key ID, an objection if a listed certificate without a key usage is inside its key's PEM file."""
    objections = {}
    for host in hosts:
        for key in host.keys:
            for certificate in key.certificates:
                if certificate.key_usage is None and _is_in_pem_file(certificate, key) and certificate in listed:
                    objections[certificate.key_id] = f"it is inside the key's own PEM file {key.host}:{key.path}"
    return objections


def _is_in_pem_file(certificate: ObservedCertificate, key: ObservedKey) -> bool:
    """Return whether a certificate is in the key's own file, unless that is a keystore or recovery has written it."""
    is_recovered = key.usage is not None and key.receipt is not None
    return not is_recovered and key.container != pkcs12_keys.CONTAINER and certificate.is_stored_at(key.path)


def _find_issuing_keys(hosts: Sequence[HostSurvey], listed: Iterable[ObservedCertificate]) -> dict[str, str]:
    """Return, by key ID, an objection if the key of a listed certificate has issued a certificate for another key."""
    issued_by_name = _index_by_issuer(hosts)
    issuers = {(own.key_id, own.subject) for own in listed if own.subject in issued_by_name}
    if not issuers:
        return {}

    public_keys = fleet_keys.collect_public_keys(hosts).by_key_id
    objections = {}
    for key_id, subject in sorted(issuers):
        _algorithm, pem = public_keys.get(key_id, (None, None))
        public_key = fleet_keys.decode_public_key(pem or "")
        if not public_key:
            continue
        for issued in issued_by_name[subject].values():
            if issued.key_id != key_id and certificate_signature.is_issued_with(issued.der, public_key):
                objections[key_id] = f"its key has issued the certificate {issued.host}:{issued.source}"
                break
    return objections


def _index_by_issuer(hosts: Sequence[HostSurvey]) -> dict[str | None, dict[bytes, ObservedCertificate]]:
    """Return a bounded number of certificates by issuer name and DER, except those that could be vouched for."""
    by_issuer: dict[str | None, dict[bytes, ObservedCertificate]] = {}
    for host in hosts:
        for certificate in host.certificates:
            if certificate.kind != "certificate" or not certificate.der or certificate.vouching_entries:
                continue
            issued = by_issuer.setdefault(certificate.issuer, {})
            if len(issued) < _MAX_ISSUED_PER_NAME:
                issued.setdefault(certificate.der, certificate)
    return by_issuer


def _mark_host(host: HostSurvey, marked: Mapping[ObservedCertificate, ObservedCertificate]) -> HostSurvey:
    """Return the host with each certificate in ``marked`` replaced, also in its keys."""
    keys = tuple(_mark_key(key, marked) for key in host.keys)
    return replace(host, keys=keys, certificates=_substitute(host.certificates, marked))


def _mark_key[KeyT: ObservedKey](key: KeyT, marked: Mapping[ObservedCertificate, ObservedCertificate]) -> KeyT:
    if not any(certificate in marked for certificate in key.certificates + key.remote_certificates):
        return key
    certificates = _substitute(key.certificates, marked)
    remote_certificates = _substitute(key.remote_certificates, marked)
    # The host does not know the list, so the reason why it would not archive this key does not apply.
    refusal = None if any(certificate.is_vouched for certificate in certificates) else key.refusal
    return replace(key, certificates=certificates, remote_certificates=remote_certificates, refusal=refusal)


def _substitute(
    certificates: Iterable[ObservedCertificate], marked: Mapping[ObservedCertificate, ObservedCertificate]
) -> tuple[ObservedCertificate, ...]:
    return tuple(marked.get(certificate, certificate) for certificate in certificates)


def find_vouched_certificates(hosts: Sequence[HostSurvey]) -> Iterator[Finding]:
    """Yield a finding for each vouched certificate on each host."""
    for host in hosts:
        for certificate in host.certificates:
            if not certificate.is_vouched:
                continue
            usage = "allows only encipherOnly" if certificate.key_usage else "has no key usage"
            yield Finding(
                finding_kinds.VOUCHED_CERTIFICATE,
                host=host.name,
                location=certificate.source,
                key_id=certificate.key_id,
                detail=f"it {usage}, and {vouched_certificates.VARIABLE} states that its key never signs",
                subject=f"{_encode_serial(certificate.serial)} {certificate.not_after}",
            )


def _encode_serial(text: str | None) -> str | None:
    """Return a serial number from a host as its DER bytes, from which stored audits have their findings' IDs."""
    try:
        return text and SerialNumber.parse(text).encode().hex()
    except FormatError:  # any text identifies the finding
        return text
