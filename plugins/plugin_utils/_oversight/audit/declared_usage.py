# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine a key's usage from all available sources, and compare it with what its certificates allow.

A usage that is stated explicitly (by the key itself, its type, the receipt, the archive record or ``keyops_keys``)
takes precedence over one that is only derived from certificates or from use for SSH. A certificate that allows more
than the stated usage is a separate finding. A vouched certificate (vouching.py) neither implies nor allows any usage.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable
from dataclasses import dataclass

from ....module_utils._base import algorithms
from ....module_utils._pki.discovery import certified_usages
from ....module_utils._pki.keys.usage_attribute import CONFLICT, USAGE_BITS
from ....module_utils._pki.usage import usages
from ....module_utils._protocol.private_key_info import WIREGUARD
from ..host_survey.survey import ObservedCertificate, ObservedKey
from .fleet_facts import ObservedVault

#: The valid statements of a usage. Any other value is ignored.
_VALID_USAGES = frozenset(USAGE_BITS) | {CONFLICT}
#: By usage, the key usage bits that are tolerated in addition to its own. For example, a CA key also signs OCSP
#: responses and its own CSRs.
_TOLERATED_BITS = {
    "certificate_signing": frozenset({"digitalSignature"}),
    "authentication": frozenset(),
    "signature": frozenset({"contentCommitment"}),
    "key_transport": frozenset(),
    "key_agreement": frozenset({"encipherOnly", "decipherOnly"}),
}
_UNRESTRICTED = "everything (it has no key usage extension)"


@dataclass(frozen=True)
class Usage:
    """The usage of one key, and the sources that it was determined from.

    Attributes:
        name: One of the five usages, or None if the usage is unknown or the key has conflicting ones.
        stated: Each explicitly stated usage, by a description of its source.
        derived: The usages that follow from certificates and from use for SSH.
    """

    name: str | None
    stated: dict[str, str]
    derived: frozenset[str]

    @functools.cached_property  # Many keys share one instance.
    def is_dual(self) -> bool:
        """Whether the key has conflicting purposes, such as both signing and encryption.

        That is so if sources such as the inventory and the archive record name different usages, or if none names one
        and the key's certificates allow both.
        """
        if self.stated:
            names = set(self.stated.values())
            return CONFLICT in names or len(names) > 1
        return bool(self.derived & usages.SIGNING) and bool(self.derived & usages.NONSIGNING)


def determine_usage(key: ObservedKey, vault: ObservedVault | None) -> Usage:
    """Determine what a private key is used for, such as signing or key transport.

    A usage that a source such as the inventory or the archive record names takes precedence over one that follows from
    the key's certificates or its use for SSH.
    """
    statements = []
    for source, name in _list_stated_usages(key, vault):
        if name is not None and name in _VALID_USAGES:
            statements.append((source, name))

    derived: set[str] = set()
    for certificate in key.certificates + key.remote_certificates:
        derived |= read_certificate_usages(certificate, key.algorithm)
    if key.ssh_uses or key.container == "openssh":
        derived.add("authentication")

    return _choose_usage(tuple(statements), frozenset(derived))


@functools.lru_cache(maxsize=1024)  # Keys with the same usage share one instance.
def _choose_usage(statements: tuple[tuple[str, str], ...], derived: frozenset[str]) -> Usage:
    """Choose a key's usage, preferring a stated one to one derived from certificates. A dual-use key gets none.

    ``statements`` are pairs of a source, such as the inventory or the archive record, and the usage that it states.
    """
    stated = dict(statements)
    undetermined = Usage(None, stated, derived)
    if undetermined.is_dual:
        return undetermined
    if stated:
        return Usage(min(stated.values()), stated, derived)
    if derived:
        return Usage(min(derived), stated, derived)
    return undetermined


def _list_stated_usages(key: ObservedKey, vault: ObservedVault | None) -> Iterable[tuple[str, str | None]]:
    """Yield a description of each source that can state a key's usage, with the usage that it states or None."""
    declared = _read_declared_usage(key)
    # PKCS#11 attributes do not distinguish the signing usages, so the host reports any of them as signature.
    matches_any_signing_usage = not key.is_in_file and key.usage == "signature"
    yield "the key itself", declared if matches_any_signing_usage and declared in usages.SIGNING else key.usage
    yield "keyops_keys", declared
    if key.receipt:
        yield "the host's receipt", key.receipt.usage
    if key.algorithm and key.container != WIREGUARD:  # WireGuard authenticates by key agreement
        yield "its type", algorithms.find_only_usage(key.algorithm)
    if vault and key.key_id in vault.records:
        yield "the archive record", vault.records[key.key_id][-1].usage


def _read_declared_usage(key: ObservedKey) -> str | None:
    """Return the usage that the inventory gives a key. An item with another algorithm describes the key's successor."""
    usage = key.declared.usage
    algorithm = key.declared.algorithm
    if usage and algorithm and key.algorithm and algorithm != key.algorithm:
        return algorithms.choose_outgoing_usage(key.algorithm, usage)
    return usage


def read_certificate_usages(certificate: ObservedCertificate, algorithm: str | None) -> frozenset[str]:
    """Return the usages that a certificate or CSR implies for a key of this algorithm; none if it allows everything."""
    if certificate.is_vouched:
        return frozenset()
    return certified_usages.derive(
        certificate.key_usage, certificate.extended_key_usage, algorithm, _is_for_efs(certificate)
    )


def _is_for_efs(certificate: ObservedCertificate) -> bool:
    """Return whether this is a certificate (not a CSR) that is only for the Windows Encrypting File System."""
    if certificate.kind != "certificate":
        return False
    return usages.is_for_efs(certificate.key_usage, certificate.extended_key_usage, certificate.ca)


def list_surplus_uses(certificate: ObservedCertificate, usage: str) -> tuple[str, ...]:
    """Return readable names of the uses that a certificate or CSR allows beyond the key's own usage."""
    if certificate.is_vouched:
        return ()
    allowed_bits = USAGE_BITS[usage] | _TOLERATED_BITS[usage]
    if usage == "authentication" and usages.is_for_tls(certificate.key_usage, certificate.extended_key_usage):
        return ()

    if not certificate.key_usage:
        if certificate.kind == "certificate" and usage in usages.NONSIGNING and not _is_for_efs(certificate):
            return (_UNRESTRICTED,)
        return ()

    surplus = [bit for bit in certificate.key_usage if bit not in allowed_bits]
    if usage in usages.NONSIGNING:
        surplus += usages.list_non_encryption_purposes(certificate.key_usage, certificate.extended_key_usage)
    return tuple(surplus)


def list_signing_uses(certificate: ObservedCertificate) -> tuple[str, ...]:
    """Return readable names of the signing uses that a certificate or CSR allows.

    A certificate without a key usage extension allows signing, unless it is only for EFS. A CSR without that extension
    implies nothing: its signature is just the proof of possession that every CSR has.
    """
    if _is_for_efs(certificate) or certificate.is_vouched:
        return ()
    if certificate.objection and certificate.key_usage:
        return certificate.key_usage  # encipherOnly does not sign, but the objection shows that the key does

    uses = []
    if certificate.key_usage:
        uses = [bit for bit in certificate.key_usage if bit not in usages.NONSIGNING_BITS]
    elif certificate.kind == "certificate":
        uses = [_UNRESTRICTED]
    uses += usages.list_non_encryption_purposes(certificate.key_usage, certificate.extended_key_usage)
    return tuple(uses)
