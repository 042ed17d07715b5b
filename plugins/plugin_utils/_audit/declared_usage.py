# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a key is for, from all that says so, and what its certificates allow.

What somebody states (the key itself, the receipt, the record, the register, ``keyops_keys``) goes before what is only
derived from certificates and from SSH. A certificate that allows more than the stated usage is a finding of its own.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import certified_usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.usage_attribute import CONFLICT, USAGE_BITS
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import usages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    CertificateSeen,
    KeySeen,
    VaultSeen,
)

#: The valid statements of a usage. Any other value is ignored.
_KNOWN = frozenset(USAGE_BITS) | {CONFLICT}
#: Beside the bits of the usage itself: an authority's key answers OCSP and signs its own requests.
_ALSO = {
    "certificate_signing": frozenset({"digitalSignature"}),
    "authentication": frozenset(),
    "signature": frozenset({"contentCommitment"}),
    "key_transport": frozenset(),
    "key_agreement": frozenset({"encipherOnly", "decipherOnly"}),
}
_UNRESTRICTED = "everything (it has no key usage extension)"


@dataclass(frozen=True)
class Usage:
    """What one key is for.

    Attributes:
        name: one of the five usages, or None when nothing says one, or several do.
        stated: every usage that somebody states, by who does.
        derived: usages that certificates and SSH show.
    """

    name: str | None
    stated: dict[str, str]
    derived: frozenset[str]

    @functools.cached_property  # Many keys share one instance.
    def is_dual(self) -> bool:
        """Whether more than one usage is stated, or nothing is stated and certificates show signing and encryption."""
        if self.stated:
            names = set(self.stated.values())
            return CONFLICT in names or len(names) > 1
        return bool(self.derived & usages.SIGNING) and bool(self.derived & usages.NONSIGNING)


def find_usage(key: KeySeen, vault: VaultSeen | None) -> Usage:
    """What this key is for."""
    statements = []
    for source, name in _list_stated(key, vault):
        if name is not None and name in _KNOWN:
            statements.append((source, name))

    derived: set[str] = set()
    for certificate in key.certificates + key.elsewhere:
        derived |= read_certificate_usages(certificate, key.algorithm)
    if key.ssh_uses or key.container == "openssh":
        derived.add("authentication")

    return _choose_usage(tuple(statements), frozenset(derived))


@functools.lru_cache(maxsize=1024)  # Keys with the same usage share one instance.
def _choose_usage(statements: tuple[tuple[str, str], ...], derived: frozenset[str]) -> Usage:
    stated = dict(statements)
    undetermined = Usage(None, stated, derived)
    if undetermined.is_dual:
        return undetermined
    if stated:
        return Usage(min(stated.values()), stated, derived)
    if derived:
        return Usage(min(derived), stated, derived)
    return undetermined


def _list_stated(key: KeySeen, vault: VaultSeen | None) -> Iterable[tuple[str, str | None]]:
    yield "the key itself", key.usage
    yield "keyops_keys", key.declared.get("usage")
    if key.receipt:
        yield "the host's receipt", key.receipt.usage
    if key.algorithm:
        yield "its type", _algorithms.find_usage_of_type(key.algorithm)
    if vault and key.key_id in vault.records:
        yield "the archive record", vault.records[key.key_id][-1].usage


def read_certificate_usages(certificate: CertificateSeen, algorithm: str | None) -> frozenset[str]:
    """The usages that a certificate or request for a key of this type shows; none when it allows everything."""
    return certified_usages.read(
        certificate.key_usage, certificate.extended_key_usage, algorithm, _is_for_efs(certificate)
    )


def _is_for_efs(certificate: CertificateSeen) -> bool:
    if certificate.kind != "certificate":
        return False
    return usages.is_for_efs(certificate.key_usage, certificate.extended_key_usage, certificate.ca)


def list_surplus_uses(certificate: CertificateSeen, usage: str) -> tuple[str, ...]:
    """What a certificate allows that a key of this usage is not for, as people read it."""
    allowed_bits = USAGE_BITS[usage] | _ALSO[usage]
    if usage == "authentication" and usages.is_for_tls(certificate.key_usage, certificate.extended_key_usage):
        return ()

    if not certificate.key_usage:
        if certificate.kind == "certificate" and usage in usages.NONSIGNING and not _is_for_efs(certificate):
            return (_UNRESTRICTED,)
        return ()

    surplus = [bit for bit in certificate.key_usage if bit not in allowed_bits]
    if usage in usages.NONSIGNING:
        surplus += usages.list_beyond_encryption(certificate.key_usage, certificate.extended_key_usage)
    return tuple(surplus)


def list_signing_uses(certificate: CertificateSeen) -> tuple[str, ...]:
    """Why a certificate or request says that the key signs; empty when it does not, or says nothing.

    A certificate without a key usage allows signing, but for one that is for EFS alone. A request without one says
    nothing: its own signature is the proof of possession that every request has.
    """
    if _is_for_efs(certificate):
        return ()

    uses = []
    if certificate.key_usage:
        uses = [bit for bit in certificate.key_usage if bit not in usages.NONSIGNING_BITS]
    elif certificate.kind == "certificate":
        uses = [_UNRESTRICTED]
    uses += usages.list_beyond_encryption(certificate.key_usage, certificate.extended_key_usage)
    return tuple(uses)
