# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The dataclasses of usage evidence. They hold only public facts."""

from __future__ import annotations

from dataclasses import dataclass, field

from ..._base.formats.names import join_first
from ..._base.model import KeyFacts
from ..keys import identity
from . import challenge_passwords, usages


@dataclass(frozen=True)
class CertificateFacts:
    """The public key and usages in one certificate or CSR.

    Attributes:
        source: The path it was read from, or another description of its origin.
        kind: ``certificate`` or ``certificate request``.
        secret_id: An ID that all public keys of one private key share (``identity.secret_id``).
        key_usage: The RFC 5280 names of the set bits, such as ``keyEncipherment``, or None without the extension.
        extended_key_usage: Dotted OIDs, or None without the extension.
        is_authority: Whether basicConstraints has CA:TRUE or is unreadable.
        is_in_key_file: Whether a search has found it in a file that also has a PEM private key.
    """

    source: str
    kind: str
    key_id: str
    secret_id: str
    key_usage: tuple[str, ...] | None
    extended_key_usage: tuple[str, ...] | None
    der: bytes = field(repr=False)
    is_authority: bool = False
    is_in_key_file: bool = field(default=False, compare=False)

    @property
    def has_challenge_password(self) -> bool:
        """Whether this is a CSR with a challenge password."""
        return self.kind != "certificate" and challenge_passwords.occurs_in(self.der)

    @property
    def public_der(self) -> bytes:
        """The certificate or CSR in DER, with any challenge password emptied so that it may leave the host."""
        return challenge_passwords.remove(self.der) if self.has_challenge_password else self.der

    @property
    def is_for_efs(self) -> bool:
        """Whether this certificate has no keyUsage, and extended key usages only for Windows file encryption (EFS)."""
        is_certificate = self.kind == "certificate"
        return is_certificate and usages.is_for_efs(self.key_usage, self.extended_key_usage, self.is_authority)


#: Remedies for an unreadable file in a key's directory that may be its certificate.
RUN_AS_ROOT_REMEDY = (
    "Archive as root (become: true), or move the file to another directory if it does not belong to this key."
)
REPAIR_REMEDY = (
    "Repair the file, or move it to another directory if it is obsolete or does not belong to this key. Do not delete "
    "it if it may be the only copy of a key."
)


@dataclass(frozen=True)
class UnreadableEvidence:
    """An unreadable item in a key's directory that may be its certificate.

    Attributes:
        directory: The real path of the directory.
        text: The item's path and the reason why it is unreadable.
        remedy: A sentence of advice for the user.
    """

    directory: str
    text: str
    remedy: str = REPAIR_REMEDY


@dataclass(frozen=True)
class Evidence:
    """Everything on the host that shows how one key has been used.

    Attributes:
        receipt_usage: The usage in this host's receipt, or None.
        named: The certificates and CSRs that the user names for this key.
        nearby: The certificates and CSRs in the key's directory or in searched directories.
        ssh_uses: The paths that show SSH use (``authorized_keys``, host keys, ``.pub`` files, SSH directories).
        not_readable: The unreadable items in the key's directory that may be certificates or CSRs.
        accept_declared_usage: Whether the user vouches for the declared usage of a key that was not generated here.
        converted_from: For an X25519 key, where the Ed25519 key with the same secret was found.
        vouched: The entries of ``keyops_vouched_certificates``; None if the task has no such option.
        issued: The certificates of other keys that this key has signed. Set only if ``may_need_vouching``.
        in_key_files: The key's certificates that share a PEM file with a private key. Set under the same condition.
        ca_certificates: The DER certificates of CAs that share a file with one of the key's. They prove no usage.
        is_new: Whether this host is generating the key: this run has generated it, or it waits as a successor.
    """

    facts: KeyFacts
    declared_usage: str | None = None
    receipt_usage: str | None = None
    named: tuple[CertificateFacts, ...] = ()
    nearby: tuple[CertificateFacts, ...] = ()
    ssh_uses: tuple[str, ...] = ()
    not_readable: tuple[UnreadableEvidence, ...] = ()
    accept_declared_usage: bool = False
    converted_from: tuple[str, ...] = ()
    vouched: frozenset[str] | None = None
    issued: tuple[CertificateFacts, ...] = ()
    in_key_files: tuple[CertificateFacts, ...] = ()
    ca_certificates: frozenset[bytes] = field(default=frozenset(), repr=False)
    is_new: bool = False

    @property
    def own_certificates(self) -> tuple[CertificateFacts, ...]:
        """The certificates and CSRs for this key."""
        secret_id = identity.secret_id(self.facts.public_key)
        return tuple(certificate for certificate in self.named + self.nearby if certificate.secret_id == secret_id)

    @property
    def may_need_vouching(self) -> bool:
        """Whether the task accepts vouched certificates, and the key has a certificate that might be one."""
        if self.vouched is None:
            return False
        return any(certificate.key_usage in (None, ("encipherOnly",)) for certificate in self.own_certificates)

    @property
    def unreadable_message(self) -> str:
        """The end of an error message: up to three unreadable files in the key's directory, and what to do."""
        first = self.not_readable[:3]
        texts = join_first([obstacle.text for obstacle in self.not_readable], len(first))
        remedies = dict.fromkeys(obstacle.remedy for obstacle in first)
        return " ".join([f"{texts}.", *remedies])
