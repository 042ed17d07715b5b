# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out which of a host's installed certificates are revoked, without contacting any CA.

The vault notes the revocations of every task that was given it. A CA on the controller also knows those that were
made in other ways, or that a restored vault has forgotten. A certificate from a banned or revoked CA counts too.
"""

from __future__ import annotations

from collections.abc import Mapping

from ...module_utils._base.errors import FormatError
from ...module_utils._base.formats.serial_numbers import SerialNumber
from ...module_utils._pki.ca.ca_records import Records
from ...module_utils._pki.keys import certificate_parts
from .._ansible.host_reply import explain_malformed_reply
from .._state.ledger import certificate_chains, certificate_standing
from .._state.ledger.certificate_chains import Leaf
from .._state.ledger.certificate_standing import RevocationCause
from .._state.vault.contract import Vault

#: In bytes. A shorter serial number may not be random, and the installed certificate could then be another CA's.
_MIN_SERIAL_LENGTH = 8
#: In bytes, as RFC 5280 allows.
_MAX_SERIAL_LENGTH = 20


def read_leaf(text: str, chain: object) -> Leaf:
    """Return the certificate that a host has reported as DER in hexadecimal, with its chain."""
    with explain_malformed_reply("its certificates"):
        return Leaf(_decode(text), certificate_chains.parse_chain(chain))


def find(
    leaves: Mapping[str, Leaf], ca_records: Mapping[str, Records], vault: Vault | None
) -> dict[str, RevocationCause]:
    """Return, by key reference, why each certificate that counts as revoked does so.

    Args:
        leaves: By key reference, the installed certificate.
        ca_records: By key reference, the records of the key's issuer, if the controller has them.
    """
    revoked = {}
    with explain_malformed_reply("its certificates"):
        for key, leaf in leaves.items():
            if key in ca_records and is_recorded_as_revoked(leaf.der, ca_records[key]):
                revoked[key] = RevocationCause.OWN

    causes = certificate_standing.find_revoked(vault, leaves.values())
    for key, leaf in leaves.items():
        if leaf in causes:
            revoked.setdefault(key, causes[leaf])
    return revoked


def _decode(leaf: str) -> bytes:
    try:
        return bytes.fromhex(leaf)
    except ValueError as error:
        raise FormatError("a certificate is not hexadecimal") from error


def is_recorded_as_revoked(certificate: bytes, records: Records) -> bool:
    """Return whether a CA's records have a revocation of this DER certificate."""
    serial = certificate_parts.read(certificate, tolerant=True).fields[0].body
    if not _MIN_SERIAL_LENGTH <= len(serial) <= _MAX_SERIAL_LENGTH:
        return False
    return records.has_revocation(SerialNumber.decode(serial))
