# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the certificates whose revocation is possible, and not recorded yet."""

from __future__ import annotations

from collections.abc import Sequence

from ..vault.contract import Vault
from . import certificate_standing
from .certificate_chains import Leaf
from .unexpired_certificates import Certificate


def select(vault: Vault, certificates: Sequence[Certificate]) -> list[Certificate]:
    """Return the certificates that a CA has issued, and that are not revoked."""
    issued = [certificate for certificate in certificates if not certificate.description["self_signed"]]
    revoked = certificate_standing.find_directly_revoked(vault, [Leaf(certificate.der) for certificate in issued])
    digests = {leaf.digest for leaf in revoked}
    return [certificate for certificate in issued if certificate.digest not in digests]
