# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take the names for a stolen key's replacement from its recorded certificate, where the inventory needs facts."""

from __future__ import annotations

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import key_id_placeholder
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._pki.keys import pem
from ..._certificates import issued
from ..._items.unknown_names import Names
from ..._state.ledger import holdings
from ..._state.ledger.commands import format_rotation_option
from ..._state.vault.contract import Vault

#: RFC 4514 has no name for this attribute, so a formatted subject has its OID.
_EMAIL_ADDRESS = "1.2.840.113549.1.9.1="


def read(vault: Vault | None, host: str, location: str, key_id: str | None, in_use: str | None) -> Names:
    """Return the names in a certificate that the vault has for a host's key: the one in use, or else the newest.

    Args:
        in_use: The DER of the host's certificate, in hexadecimal.

    Raises:
        OptionError: The vault has none.
    """
    certificate = _find(vault, host, key_id, in_use)
    if certificate is None:
        raise OptionError(
            f"{location}: its names come from facts, and the vault has no certificate of the key to take them from. "
            f"Run {APPLY.playbook} with {format_rotation_option(key_id or 'KEY_ID')}, which gathers them"
        )
    subject, alt_names = certificate.names
    if certificate.facts.is_authority:
        subject = key_id_placeholder.restore(subject, certificate.facts.key_id)
    return {"subject": subject.replace(_EMAIL_ADDRESS, "emailAddress=") or None, "subject_alt_name": list(alt_names)}


def _find(vault: Vault | None, host: str, key_id: str | None, in_use: str | None) -> issued.IssuedCertificate | None:
    """Return the certificate from which ``read`` takes the names, or None."""
    known = holdings.list_key_certificates(vault, host, key_id) if vault is not None and key_id else []
    certificates = [issued.read(pem.write("CERTIFICATE", der).decode()) for der in known]
    return max(certificates, key=lambda other: (other.facts.der.hex() == in_use, other.validity), default=None)
