# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep in the vault what runs need while a CA is absent: its dates and, if it is offline, its certificates and CRLs.

Any archiver can write a copy. So it makes no CA offline and no root trusted: only the inventory does. A CRL is returned
only if its signature verifies, and the caller must compare the certificate with the roots that it trusts.
"""

from __future__ import annotations

import re
from dataclasses import asdict, dataclass
from typing import Any

from .....module_utils._base import messages
from .....module_utils._base.errors import FormatError, VaultError, record_missing_library
from .....module_utils._base.formats import canonical, paths, times, x509_loading
from .....module_utils._base.locations.location import KeyLocation
from .....module_utils._base.messages import Message
from .....module_utils._base.playbook_names import APPLY
from .....module_utils._pki.keys import certificate_signature
from .....module_utils._protocol.revoked_certificates import FormerCrl
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_JOURNAL = canonical.hash_bytes(b"copies")
_TEXTS = ("host", "key", "path", "id", "not_after", "next_update", "crl_due", "certificate")
_FIELDS = {**dict.fromkeys(_TEXTS, str), "crls": list, "former": list}


@dataclass(frozen=True)
class CaCopy:
    """A CA as a run last reached it.

    Attributes:
        host: Empty for the controller.
        key: The identity of its key's location.
        path: The path of its certificate.
        id: The authority key identifier of its certificates.
        next_update, crl_due: When its CRL expires and is due; empty if it has none.
        certificate: Its certificate and chain in PEM; empty unless it is offline.
        crls: If it is offline, ``certificate`` and ``crl`` in PEM for each of its keys and their names.
        former: If it is offline, the dates of the CRLs that its former keys renew.
    """

    host: str
    key: str
    path: str
    id: str
    not_after: str
    next_update: str
    crl_due: str
    certificate: str
    crls: list[dict[str, str]]
    former: list[FormerCrl]

    @property
    def is_offline(self) -> bool:
        """Whether its issuer had the option ``offline``."""
        return bool(self.certificate)

    @property
    def expires(self) -> str:
        """When its certificate or one of its CRLs expires, whichever is first."""
        return min(self.not_after, self.next_update or self.not_after, *(crl["next_update"] for crl in self.former))


def read_all(vault: Vault | None) -> list[CaCopy]:
    """Return the copies of all CAs. A damaged one counts as missing, which its users report."""
    if vault is None or isinstance(vault, EmptyVault):
        return []
    copies = []
    for members in journal.read(vault, paths.observed_ca, [_JOURNAL])[_JOURNAL].entries.values():
        try:
            copies.append(parse(dict(members)))
        except FormatError:
            continue
    return copies


def read(vault: Vault | None, host: str | None, key: str) -> CaCopy | None:
    """Return the copy of the CA with this key location on a host, or on the controller for None."""
    address = (host or "", KeyLocation.parse(key).identity)
    return next((copy for copy in read_all(vault) if (copy.host, copy.key) == address), None)


def record(vault: Vault | None, copy: CaCopy) -> None:
    """Store a copy if it has changed. Report a failure."""
    if vault is None or isinstance(vault, EmptyVault):
        return
    name = f"{copy.host}:{copy.key}"

    def revise(table: journal.Table) -> journal.Entries:
        previous = table.entries.get(name, {})
        if previous.get("id") == copy.id and previous.get("next_update") and not copy.next_update:
            return table.entries  # the CA has lost its CRL, and the published one still expires
        return {**table.entries, name: asdict(copy)}

    try:
        journal.update(vault, paths.observed_ca, _JOURNAL, revise)
    except VaultError as error:
        cause = f"the vault's copy of the CA {copy.path} is out of date until {APPLY.playbook} reaches it"
        messages.report(Message("vault-not-updated", f"{cause}: {error.cause}", error.remedy, place=copy.path))


def parse(members: dict[str, Any]) -> CaCopy:
    """Return a copy, or raise FormatError if it is malformed or a CRL does not verify."""
    canonical.check_fields(members, _FIELDS, "the copy of a CA")
    copy = CaCopy(**members)
    times.parse(copy.not_after)
    if copy.next_update or copy.crl_due:
        times.parse(copy.next_update)
        times.parse(copy.crl_due)
    for crl in copy.former:
        canonical.check_fields(crl, dict.fromkeys(FormerCrl.__annotations__, str), "the dates of a CRL")
        if not re.fullmatch("[0-9a-f]{64}", crl["key_id"]):
            raise FormatError("the ID of a CA's former key is malformed")
        times.parse(crl["next_update"])
        times.parse(crl["crl_due"])
    for pair in copy.crls:
        canonical.check_fields(pair, {"certificate": str, "crl": str}, "the copy of a CRL")
        _check_signature(pair["certificate"], pair["crl"])
    return copy


def _check_signature(certificate_pem: str, crl_pem: str) -> None:
    """Raise FormatError unless the first certificate's key has signed the CRL."""
    with x509_loading.translate_errors():
        key = x509_loading.load_pem_certificate(certificate_pem).public_key()
        crl = x509.load_pem_x509_crl(crl_pem.encode())
    if not certificate_signature.is_signed_by(crl, key):
        raise FormatError("the copy of a CRL is not signed by its CA")
