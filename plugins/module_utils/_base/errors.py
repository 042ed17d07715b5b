# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tree of errors, grouped by cause.

An error has its own class if a caller, a test or a playbook may need to distinguish it; no code matches message texts.
A message names the option or the object and the remedy, and never contains a secret.

``_module.py`` on a host and ``lifecycle_action.py`` on the controller turn a ``KeyopsError`` into a failed task result
with ``msg`` and ``error_class``.
"""

from __future__ import annotations

import sys

from .._protocol.common import ErrorRow
from . import remedies
from .remedies import Remedy

#: The failed imports of this process, which ``require_libraries`` reports as one error.
_missing_libraries: list[ImportError] = []


def record_missing_library(error: ImportError) -> None:
    """Record a failed import, so that ``require_libraries`` reports it before the module starts its work."""
    _missing_libraries.append(error)


def has_missing_libraries() -> bool:
    """Return whether this process has recorded a failed import."""
    return bool(_missing_libraries)


def require_libraries() -> None:
    """Raise MissingLibrary, with installation instructions, if a library could not be imported."""
    if _missing_libraries:
        names = sorted({(error.name or str(error)).split(".")[0] for error in _missing_libraries})
        raise MissingLibrary(names)


class KeyopsError(Exception):
    """The base class of all errors. Its text is the cause, followed by the remedy.

    To add context, raise another error with both fields: ``FileError(f"{path}: {error.cause}", error.remedy)``.
    """

    #: The locations of the keys that it is about, if the code that raises it has set them.
    failed_keys: tuple[str, ...] = ()

    def __init__(self, cause: str = "", remedy: Remedy = remedies.NONE) -> None:
        """Keep the cause and the remedy apart, for code that passes them on."""
        super().__init__(remedies.format_line(cause, remedy))
        self.cause = cause
        self.remedy = remedy

    def build_row(self) -> ErrorRow:
        """Return it as the error of one key or file in a result."""
        row: ErrorRow = {"class": type(self).__name__, "message": str(self)}
        if self.remedy.steps:
            row["remedies"] = remedies.list_steps([self.remedy])
        return row


def explain_lack_of_memory(machine: str) -> str:
    """Return the message for a ``MemoryError``, which has no text of its own."""
    return f"{machine} ran out of memory: free some memory or raise the limit of the process (ulimit -v), and run again"


# --- Options and input ---


class OptionError(KeyopsError):
    """An option or a combination of options is invalid."""


class RecoveryGroupError(OptionError):
    """A recovery group has an invalid threshold, agent or certificate."""


class KeyReferenceError(OptionError):
    """A key reference is neither an absolute path nor a supported URI."""


class AlgorithmError(OptionError):
    """The algorithm is unknown, or does not support the usage."""


class InventoryMistake(OptionError):
    """A playbook has no host to work on, or the hosts' variables contain a mistake that stops a host or a first key."""


class PolicyError(OptionError):
    """A policy is invalid; the message lists every mistake and its location."""


# --- The host: files, libraries and state ---


class HostError(KeyopsError):
    """A problem on the host prevents the operation."""


class MissingLibrary(HostError):
    """A required Python library is missing or too old."""

    def __init__(self, names: list[str] | str, remedy: Remedy = remedies.NONE) -> None:
        """Build the message from the libraries' import names, or use a string as the cause."""
        if isinstance(names, str):
            super().__init__(names, remedy)
            return

        # Debian has no package of python-pkcs11.
        packages = {"Cryptodome": ("python3-pycryptodome", "pycryptodomex"), "pkcs11": ("", "python-pkcs11")}
        in_debian = []
        in_pypi = []
        for name in names:
            debian_package, pypi_package = packages.get(name, ("python3-" + name, name))
            in_debian.append(debian_package)
            in_pypi.append(pypi_package)

        debian = f"{' '.join(in_debian)} (Debian) or " if all(in_debian) else ""
        # The role cannot see a key that is declared in another role or play.
        role_setting = " with keyops_has_tokens: true" if "pkcs11" in names else ""
        super().__init__(
            f"Python libraries are missing or too old for {sys.executable or 'this interpreter'}: {', '.join(names)}. "
            f"Install {debian}{' '.join(in_pypi)} (PyPI) for it, or run the role keyops.lifecycle.prepare"
            f"{role_setting}. If another Python on the host has them, set ansible_python_interpreter to it"
        )


class FileError(HostError):
    """A file or directory cannot be read or written."""


class FileMissing(FileError):
    """The file or directory does not exist."""


class KeyUnreadable(HostError):
    """The file or object at the key reference cannot be read as a private key. It is never overwritten."""

    def __init__(self, cause: str, remedy: Remedy = remedies.NONE, *, algorithm: str | None = None) -> None:
        """Set ``algorithm`` only for a key whose type is unsupported here, and not known to be damaged."""
        super().__init__(cause, remedy)
        self.algorithm = algorithm


class AlgorithmUnavailable(KeyUnreadable, MissingLibrary):
    """A machine's cryptography lacks ML-DSA or ML-KEM, or refuses an algorithm in FIPS mode. Other keys still work."""


class HalvesDiffer(KeyUnreadable):
    """The public key stored with a private key, on a token or in a file, does not match it."""


class WrongPassphrase(KeyUnreadable):
    """The key is encrypted, and the passphrase is missing or wrong."""


class KeyExists(HostError):
    """The existing key's algorithm, usage, protection or owner differs from the task's. By default the key is kept."""


class KeyNotFound(HostError):
    """There is no key at this reference."""


class KeyLost(KeyNotFound):
    """There is no key at this reference, but the vault or the files on the host show that there was one."""


class ImportIncomplete(HostError):
    """An import finished, but a file or key could not be imported, or an archived key may be able to sign."""


class AnsibleNotKnown(HostError):
    """This version of ansible-core lacks something that the task needs, for example to protect its secrets."""


class ServiceError(HostError):
    """A service was not observed with its new key: it is unknown, did not come back, or serves another certificate."""


class DiskError(HostError):
    """A LUKS volume cannot be checked, or its disk key cannot be enrolled or replaced."""


class StateError(HostError):
    """The host's state (receipts, pending recovery requests) is missing or inconsistent."""


class TokenError(HostError):
    """A PKCS#11 token rejected an operation or failed."""


class TokenLibraryError(TokenError):
    """A PKCS#11 library is missing or cannot be initialised."""


class TokenMissing(TokenError):
    """There is no such token."""


class TokenAmbiguous(TokenError):
    """Several tokens match."""


class WrongPin(TokenError):
    """The PIN is wrong, or was not tried because that could lock the token."""


class TokenNotEmpty(TokenError):
    """The token holds objects that would be lost."""


class TokenMisbehaved(TokenError):
    """The token did not create a key as requested."""


class NotWrappable(TokenError):
    """The token cannot wrap this key, so it can never be archived from there."""


# --- Forbidden operations ---


class Refusal(KeyopsError):
    """The operation is valid, but a rule forbids it."""


class ArchiveRefusal(Refusal):
    """This key may not be archived."""


class SigningOnlyTypeRefused(ArchiveRefusal):
    """The type of the key can only sign (Ed25519, Ed448, DSA, RSASSA-PSS, ...)."""


class ConvertedKeyRefused(ArchiveRefusal):
    """The X25519 key was converted from an Ed25519 key, and contains its signing secret."""


class OpenSshKeyRefused(ArchiveRefusal):
    """The key is in OpenSSH format, so it is an authentication key."""


class SshUseRefused(ArchiveRefusal):
    """The public key is in authorized_keys or is an SSH host key, so it is an authentication key."""


class SigningUsageRefused(ArchiveRefusal):
    """The declared or stored usage is for signing or authentication."""


class SigningAttributeRefused(SigningUsageRefused):
    """The key's attributes on its token let it sign (SIGN, SIGN_RECOVER)."""


class UnknownUsageRefused(ArchiveRefusal):
    """The key's usage is unknown."""


class UsageAlgorithmRefused(ArchiveRefusal):
    """The key's algorithm does not support this usage."""


class UsageConflictRefused(ArchiveRefusal):
    """The key has several usages, or a certificate allows a different kind of encryption than the key's usage."""

    #: Whether a certificate allows the wrong kind of encryption. Unlike the other causes, that is no sign of signing.
    is_wrong_encryption = False


class EvidenceNotReadable(ArchiveRefusal):
    """The key's directory contains an unreadable file that is or may be a certificate or CSR."""


class DeclaredUsageOnlyRefused(ArchiveRefusal):
    """The key was generated elsewhere, and nothing confirms its declared usage."""


class SigningCertificateRefused(ArchiveRefusal):
    """A certificate or CSR for this public key allows signing."""


class NoKeyUsageRefused(ArchiveRefusal):
    """A certificate or CSR for this public key has no key usage extension, so it allows every use."""


class ExtendedKeyUsageRefused(ArchiveRefusal):
    """A certificate or CSR for this public key has an extended key usage that is not for encryption."""


class ForeignCertificateRefused(ArchiveRefusal):
    """A certificate that was given for this key belongs to another key."""


class SigningRegisterRefused(ArchiveRefusal):
    """The key is in the vault's signing register."""


class FrozenRefused(ArchiveRefusal):
    """The key is frozen because the vault holds evidence that it signs, or its archive was destroyed."""


class BannedRefused(Refusal):
    """The key was reported as compromised. It can still be recovered, but is never used again."""


class OwnerRefused(Refusal):
    """The key's owner has left, so it gets no certificate and is not replaced."""


class HostRefused(Refusal):
    """The host was reported as compromised or retired, or created its recovery request before it was rebuilt."""


class HandoverDeclinedRefused(ArchiveRefusal):
    """Archiving the key again would give a share to a new agent whose handover was declined."""


class RecoveryGroupRefused(ArchiveRefusal):
    """The key would be sealed to recovery agents who may be the wrong ones."""


class DestroyedRefused(ArchiveRefusal):
    """The key's archive was destroyed under dual control; its revision numbers are not reused."""


class RestoredNotWrappable(Refusal):
    """The key must be archived again, for example to other groups, but its token does not allow wrapping it."""


class PostQuantumLayerRefused(Refusal):
    """Shares or the password of an ML-KEM key would be stored or sent without the post-quantum layer."""


class PolicyRefused(Refusal):
    """The policy forbids the operation; the message names the rule, its value and its source."""


class UnsafeTokenRefused(Refusal):
    """The token does not enforce the attributes that protect a signing key, so none is stored on it."""


class NotArchivedRefused(Refusal):
    """A nonsigning key may not be removed, replaced or certified before its archive is verified."""


class RotationRefused(Refusal):
    """The key is due, but replacing it would break a service or split a key that hosts share."""


class SharingRefused(Refusal):
    """The host must share another host's key and lacks it, or has one that must not be shared."""


class IssuerRefused(Refusal):
    """The issuer's constraints or rules forbid the requested certificate."""


class IssuerUnavailable(KeyopsError):
    """An ACME server cannot be reached, asks for a longer pause than the timeout allows, or does not finish in time."""


class NotRevoked(KeyopsError):
    """An issuer failed to revoke a certificate; the results name each one and the cause."""


class CertificateRefused(Refusal):
    """An issued certificate is rejected: it does not match the CSR, or allows more than the key's usage."""


# --- Formats of received data ---


class FormatError(KeyopsError):
    """Input data is not in the required format (see docs/formats.md)."""


class UnknownVersion(FormatError):
    """This release does not support the format version."""


class SignatureInvalid(FormatError):
    """A signed statement does not verify."""


class OpenError(FormatError):
    """A sealed message cannot be decrypted: it is for another recipient, was altered, or uses weaker algorithms."""


class DigestMismatch(FormatError):
    """Data does not match the digest that identifies it."""


# --- The vault ---


class VaultError(KeyopsError):
    """A vault operation failed."""


class VaultUnavailable(VaultError):
    """The vault does not respond, or is locked or sealed."""


class VaultSealed(VaultUnavailable):
    """The vault server is sealed, and was not unsealed in time."""


class VaultForbidden(VaultError):
    """The vault denies access with this credential."""


class VaultUnsafe(VaultError):
    """Other users can access the vault's file or directory."""


class NotAVault(VaultError):
    """The file is damaged or is not a vault."""


class ArchiveExpires(VaultError):
    """The vault server is configured to delete objects automatically after some time."""


class VaultFull(VaultUnavailable):
    """The vault has no space for another object."""


class VaultReadOnly(VaultForbidden):
    """The vault is read-only, or was opened read-only."""


class DeclarativeOnly(VaultError):
    """The vault server accepts this setting only in its configuration file."""


class ObjectNameError(VaultError):
    """The name or content of an object is invalid."""


class ObjectNotFound(VaultError):
    """The vault has no object with this name."""


class VaultsDiffer(VaultError):
    """The destination of a migration has objects that differ from the source; nothing was overwritten."""


class VaultStillUsed(VaultError):
    """The source of a migration was written to after the event that records the migration."""


class VaultMoved(VaultError):
    """The vault was migrated and accepts no new keys at this location."""


class WrongVault(VaultError):
    """The vault is missing, or has none of the events that the keys' receipts name; the host was not changed."""


class VaultRolledBack(VaultError):
    """An earlier event is missing from the vault's event log, so nothing is destroyed."""


class EventLogError(VaultError):
    """The event log does not verify."""


# --- Recovery of keys ---


class RecoveryError(KeyopsError):
    """A recovery step is refused."""


class RequestMismatch(RecoveryError):
    """The recovery request's ID, key owner or keys differ from the expected ones."""


class RequestExpired(RecoveryError):
    """The recovery request has expired or is not yet valid."""


class RequesterApproves(RecoveryError):
    """The requester's key is also an agent's key; agents cannot approve their own requests."""


class NotOnOwnMachine(RecoveryError):
    """An approval must be given on the agent's own machine."""


class AgentUnknown(RecoveryError):
    """The record does not list this agent, or lists them with a different key."""


class RecordMismatch(RecoveryError):
    """The record, the share and the recovery request are inconsistent."""


class ShareMismatch(RecoveryError):
    """A share does not belong to this key, group and agent."""


class ApprovalMismatch(RecoveryError):
    """An approval does not belong to this request, key or agent."""


class QuorumNotReached(RecoveryError):
    """Fewer than m agents of one group have approved, or have released their shares."""


class HandoverIncomplete(RecoveryError):
    """A handover step is incomplete for some keys; the message says who must do what."""


class WrappedKeyNotProven(RecoveryError):
    """The share lacks proof that its creator knew the wrapped key, which may come from another message."""


class FileNotAllowed(RecoveryError):
    """A key from a token can be recovered to a file only if each approving agent sets ``allow_file``."""


class WrongKeyRecovered(RecoveryError):
    """The decrypted key is not the requested key."""


class PossessionNotProven(RecoveryError):
    """The host could not prove that it holds the key that it wants to record."""


# --- Recovery of data ---


class DataError(KeyopsError):
    """A message or file cannot be decrypted; reports name the class as the reason."""


class NotEncrypted(DataError):
    """There is nothing to decrypt: the data is only signed or compressed, or is plaintext."""


class NoKeyForData(DataError):
    """The data is encrypted to none of the given keys; an older or newer key may be needed."""


class DataNotOpened(DataError):
    """The key is wrong or the data was altered. The two are not distinguished, to avoid a decryption oracle."""


class DataDamaged(DataError):
    """The data is truncated or malformed."""


class DataUnsupported(DataError):
    """The data's encryption or format is not supported by the collection or by this host's libraries."""


class DataTooLarge(DataError):
    """The item is too large or nested too deeply."""
