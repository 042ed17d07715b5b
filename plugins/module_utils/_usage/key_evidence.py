# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The frozen dataclasses of evidence; they hold public facts only."""

from __future__ import annotations

from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import challenge_passwords, usages


@dataclass(frozen=True)
class CertificateFacts:
    """What one certificate or certificate request says of its public key.

    Attributes:
        source: path it was read from, or what else names it.
        kind: ``certificate`` or ``certificate request``.
        key_id: key ID of its public key.
        secret_id: the same for whatever public keys belong to one private key (``identity.secret_id``).
        key_usage: names of the set bits (RFC 5280 names, e.g. ``keyEncipherment``), or None without the extension.
        extended_key_usage: dotted OIDs, or None without the extension.
        der: its DER bytes.
        is_authority: basicConstraints says so, or cannot be read.
    """

    source: str
    kind: str
    key_id: str
    secret_id: str
    key_usage: tuple[str, ...] | None
    extended_key_usage: tuple[str, ...] | None
    der: bytes = field(repr=False)
    is_authority: bool = False

    @property
    def has_secret(self) -> bool:
        """Whether it is a CSR with a challenge password."""
        return self.kind != "certificate" and challenge_passwords.is_in(self.der)

    @property
    def public_der(self) -> bytes:
        """What may leave the host."""
        return challenge_passwords.remove(self.der) if self.has_secret else self.der

    @property
    def is_for_efs(self) -> bool:
        """Whether it is a certificate that limits its key to EFS without a key usage (usages.py)."""
        is_certificate = self.kind == "certificate"
        return is_certificate and usages.is_for_efs(self.key_usage, self.extended_key_usage, self.is_authority)


#: What helps where something in a key's own folder may be its certificate and cannot be looked at.
AS_ROOT = "Archive as root (become: true), or move the file to another directory if it does not belong to this key."
MEND = (
    "Repair the file, or move it to another directory if it is obsolete or does not belong to this key. Do not delete "
    "it if it may be the only copy of a key."
)


@dataclass(frozen=True)
class Obstacle:
    """Something in a key's own folder that may be its certificate and cannot be looked at.

    Attributes:
        folder: its real path.
        text: which it is, and why.
        remedy: what helps, as a sentence.
    """

    folder: str
    text: str
    remedy: str = MEND


@dataclass(frozen=True)
class Evidence:
    """Everything known on the host that shows what one key has been used for.

    Attributes:
        facts: the key's public facts.
        declared_usage: what the user says, or None.
        receipt_usage: what this host's receipt says, or None.
        named: certificates and requests that the user names for this key.
        nearby: those that lie beside it, or in folders that were searched.
        ssh_uses: places where the key stands for SSH (``authorized_keys``, host keys, ``.pub`` files, SSH's folders).
        not_readable: everything in the key's own folder that may be a certificate or request, and could not be looked
            at.
        accept_declared_usage: the user vouches for the declared usage of a key that was not made here.
    """

    facts: KeyFacts
    declared_usage: str | None = None
    receipt_usage: str | None = None
    named: tuple[CertificateFacts, ...] = ()
    nearby: tuple[CertificateFacts, ...] = ()
    ssh_uses: tuple[str, ...] = ()
    not_readable: tuple[Obstacle, ...] = ()
    accept_declared_usage: bool = False

    @property
    def own(self) -> tuple[CertificateFacts, ...]:
        """The certificates and requests that are for this key."""
        secret_id = identity.secret_id(self.facts.public_key)
        return tuple(certificate for certificate in self.named + self.nearby if certificate.secret_id == secret_id)

    @property
    def obstacles(self) -> str:
        """What could not be looked at and what helps, as the end of a message: at most three of them."""
        first = self.not_readable[:3]
        more = f" and {len(self.not_readable) - 3} more" if len(self.not_readable) > 3 else ""
        texts = ", ".join(obstacle.text for obstacle in first)
        remedies = dict.fromkeys(obstacle.remedy for obstacle in first)
        return " ".join([f"{texts}{more}.", *remedies])
