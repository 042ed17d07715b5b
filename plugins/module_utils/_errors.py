# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One tree of errors, grouped by whose fault it is.

Every error has a class of its own where a caller, a test or a playbook may want to tell it apart; nobody matches
message texts. A message names the option or the object and the remedy, and never holds a secret.

The thin layers (``_module.py`` on a host, ``lifecycle_action.py`` on the controller) turn a ``KeyopsError`` into one
failed task result with ``msg`` and ``error_class``.
"""

from __future__ import annotations

import sys

#: Import errors of libraries that this process wanted; ``require_libraries`` turns them into one clear error.
_missing_libraries: list[ImportError] = []


def note_missing_library(error: ImportError) -> None:
    """Remember that a library is missing; the module reports it before it does anything (see require_libraries)."""
    _missing_libraries.append(error)


def require_libraries() -> None:
    """Raise MissingLibrary if any import that this process has made failed.

    Raises:
        MissingLibrary: with the names of the libraries and how to install them.
    """
    if _missing_libraries:
        names = sorted({(error.name or str(error)).split(".")[0] for error in _missing_libraries})
        raise MissingLibrary(names)


class KeyopsError(Exception):
    """The root: something that one sentence explains to the user."""


# --- the user's: options and input -----------------------------------------------------------------------------------


class OptionError(KeyopsError):
    """An option or a combination of options is wrong; nothing was changed."""


class RecoveryGroupError(OptionError):
    """A recovery group cannot work: threshold, agents or certificates."""


class KeyReferenceError(OptionError):
    """A key reference is neither an absolute path nor a supported URI."""


class AlgorithmError(OptionError):
    """The algorithm is unknown, or cannot have the usage."""


class InventoryMistake(OptionError):
    """The variables of the play's hosts have mistakes, and keyops_strict makes them errors."""


class PolicyError(OptionError):
    """A policy has mistakes; the message names all of them, each with its place."""


# --- the host's: files, libraries, state -------------------------------------------------------------------------


class HostError(KeyopsError):
    """Something on the host stands in the way."""


class MissingLibrary(HostError):
    """A Python library is not installed where this runs."""

    def __init__(self, names: list[str] | str) -> None:
        """
        Args:
            names: as they are imported; or the message of such an error, with something put in front.
        """
        if isinstance(names, str):
            super().__init__(names)
            return
        # Debian has no package of python-pkcs11.
        packages = {"Cryptodome": ("python3-pycryptodome", "pycryptodomex"), "pkcs11": ("", "python-pkcs11")}
        in_debian, in_pypi = zip(*(packages.get(name, ("python3-" + name, name)) for name in names))
        debian = f"{' '.join(in_debian)} (Debian) or " if all(in_debian) else ""
        super().__init__(
            f"Python libraries are missing or too old for {sys.executable or 'this interpreter'}: {', '.join(names)}. "
            f"Install {debian}{' '.join(in_pypi)} (PyPI) for it, or run the role keyops.lifecycle.prepare. If another "
            "Python of the host has them, name that one in ansible_python_interpreter."
        )


class FileError(HostError):
    """A file or folder cannot be read or written as asked."""


class FileMissing(FileError):
    """There is no such file, or no such folder."""


class KeyUnreadable(HostError):
    """What is at the key's place cannot be read as a private key. It is never overwritten."""


class HalvesDiffer(KeyUnreadable):
    """The public half beside a private key, in a token or file, does not belong to it."""


class WrongPassphrase(KeyUnreadable):
    """The key is encrypted, and the passphrase is missing or does not open it."""


class KeyExists(HostError):
    """The existing key has another algorithm, usage or protection than the task says. By default it is kept."""


class KeyNotFound(HostError):
    """There is no key at this reference."""


class KeyLost(KeyNotFound):
    """There is no key at this reference, and the vault has the archive of the one that belongs there."""


class ImportIncomplete(HostError):
    """An import has done what it could, but a file or key could not be imported, or an archived key may sign."""


class AnsibleNotKnown(HostError):
    """This ansible-core hands on what hosts return in a way that cannot be filtered, so nothing of it is used."""


class StateError(HostError):
    """The host's own state (receipts, open requests) is missing or does not fit."""


class TokenError(HostError):
    """A PKCS#11 token refuses or fails."""


class TokenLibraryError(TokenError):
    """A PKCS#11 library is missing or does not start."""


class TokenMissing(TokenError):
    """There is no such token."""


class TokenAmbiguous(TokenError):
    """Several tokens fit."""


class WrongPin(TokenError):
    """The PIN is wrong, or was not tried because that could lock the token."""


class TokenNotEmpty(TokenError):
    """The token holds objects that would be lost."""


class TokenMisbehaved(TokenError):
    """The token did not make a key as it was asked to."""


class NotWrappable(TokenError):
    """The token cannot wrap this key, so it can never be archived from there."""


# --- refusals: what must not be done -----------------------------------------------------------------------------


class Refusal(KeyopsError):
    """The request is understood and refused, because one of the rules forbids it."""


class ArchiveRefusal(Refusal):
    """This key may not be archived."""


class SigningOnlyTypeRefused(ArchiveRefusal):
    """The type of the key can only sign (Ed25519, Ed448, DSA, RSASSA-PSS, ...)."""


class OpenSshKeyRefused(ArchiveRefusal):
    """The key is in OpenSSH's own format: it authenticates."""


class SshUseRefused(ArchiveRefusal):
    """The public key is in authorized_keys or is a host key: it authenticates."""


class SigningUsageRefused(ArchiveRefusal):
    """The declared or bound usage signs or authenticates."""


class SigningAttributeRefused(SigningUsageRefused):
    """The key's attributes on its token let it sign (SIGN, SIGN_RECOVER)."""


class UnknownUsageRefused(ArchiveRefusal):
    """Nothing says what the key is for."""


class UsageAlgorithmRefused(ArchiveRefusal):
    """The key's algorithm cannot have this usage."""


class UsageConflictRefused(ArchiveRefusal):
    """The key carries several usages, or a certificate allows another kind of encryption than the key does."""


class EvidenceNotReadable(ArchiveRefusal):
    """Something in the key's own folder is or may be a certificate or request, and cannot be looked at."""


class DeclaredUsageOnlyRefused(ArchiveRefusal):
    """A key that was not made here has a declared usage and nothing that confirms it."""


class SigningCertificateRefused(ArchiveRefusal):
    """A certificate or request for this public key allows it to sign."""


class NoKeyUsageRefused(ArchiveRefusal):
    """A certificate or request for this public key has no key usage extension: it allows everything."""


class ExtendedKeyUsageRefused(ArchiveRefusal):
    """A certificate or request for this public key has an extended key usage that is not for encryption."""


class ForeignCertificateRefused(ArchiveRefusal):
    """A certificate that was named for this key belongs to another key."""


class SigningRegisterRefused(ArchiveRefusal):
    """The vault's signing register has this key: it was made to sign."""


class FrozenRefused(ArchiveRefusal):
    """The key is frozen: the vault holds evidence that it signed; or its archive was destroyed."""


class BannedRefused(Refusal):
    """The key was reported as compromised. It can still be recovered, and is never used again."""


class HostRefused(Refusal):
    """The host was reported as compromised or retired, or made its recovery request before it was rebuilt."""


class DestroyedRefused(ArchiveRefusal):
    """The key's archive was destroyed under dual control; its numbers stay taken."""


class RestoredNotWrappable(Refusal):
    """The key is archived for other groups, say, than are wanted now, and its token does not give it out again."""


class PolicyRefused(Refusal):
    """The policy forbids it; the message names the rule, its value and its source."""


class UnsafeTokenRefused(Refusal):
    """A signing key is not put on a token that breaks what keeps it a signing key."""


class NotArchivedRefused(Refusal):
    """A nonsigning key may not be removed, replaced or certified before its archive is verified."""


class IssuerRefused(Refusal):
    """An issuer does not certify what is asked of it: its own limits or rules forbid that."""


class IssuerUnavailable(KeyopsError):
    """An ACME server cannot be reached, asks for a longer pause than the timeout allows, or does not finish in time."""


class NotRevoked(KeyopsError):
    """An issuer failed to revoke a certificate; the results name each one and the cause."""


class CertificateRefused(Refusal):
    """A certificate that an issuer gave is not used: it is not what was asked for, or allows more than the usage."""


# --- the other side's: formats that came from elsewhere ----------------------------------------------------------


class FormatError(KeyopsError):
    """Bytes from elsewhere do not have the one accepted form (see docs/formats.md)."""


class UnknownVersion(FormatError):
    """The format's version is not known to this release."""


class SignatureInvalid(FormatError):
    """A signed statement does not verify."""


class OpenError(FormatError):
    """A sealed message does not open with this key: wrong recipient, altered, or sealed in a weaker way."""


class DigestMismatch(FormatError):
    """Bytes do not have the digest that names them."""


# --- the vault's -------------------------------------------------------------------------------------------------


class VaultError(KeyopsError):
    """The vault cannot be used as asked."""


class VaultUnavailable(VaultError):
    """The vault does not answer, is locked or sealed."""


class VaultSealed(VaultUnavailable):
    """The vault server is sealed, and was not unsealed in time."""


class VaultForbidden(VaultError):
    """The vault refuses this credential."""


class VaultUnsafe(VaultError):
    """Others can reach the vault's file or folder."""


class NotAVault(VaultError):
    """The file is damaged, or is something other than a vault."""


class ArchiveExpires(VaultError):
    """The vault server deletes objects by itself after some time."""


class VaultTooOld(VaultError):
    """Reserved: no server version is rejected."""


class VaultFull(VaultUnavailable):
    """There is no room left for another object."""


class VaultReadOnly(VaultForbidden):
    """The vault was opened for reading, or can only be read."""


class DeclarativeOnly(VaultError):
    """The vault server takes this setting from its configuration file only."""


class ObjectNameError(VaultError):
    """A name or content that no vault takes."""


class ObjectNotFound(VaultError):
    """The vault has no object of this name."""


class VaultsDiffer(VaultError):
    """The destination of a migration has other objects than its source; nothing was overwritten."""


class VaultStillUsed(VaultError):
    """The source of a migration was written to after its last event, which says that it went elsewhere."""


class VaultMoved(VaultError):
    """The vault went on elsewhere, and takes no new keys here."""


class VaultRolledBack(VaultError):
    """The vault's log lacks an event that it had before, so nothing is destroyed."""


class EventLogError(VaultError):
    """The event log does not verify."""


# --- recovery ----------------------------------------------------------------------------------------------------


class RecoveryError(KeyopsError):
    """A recovery step is refused."""


class RequestMismatch(RecoveryError):
    """The request is not the one that was agreed on: its ID, owner or keys differ."""


class RequestExpired(RecoveryError):
    """The request's time is over, or has not begun."""


class RequesterApproves(RecoveryError):
    """The requester's key is also an agent's key: nobody approves their own request."""


class NotOnOwnMachine(RecoveryError):
    """An approval is given on the agent's own machine only."""


class AgentUnknown(RecoveryError):
    """The record does not name this agent, or not with this key."""


class RecordMismatch(RecoveryError):
    """The record, the share and the request do not agree."""


class ShareMismatch(RecoveryError):
    """A share is not the one that was made for this key, group and agent."""


class ApprovalMismatch(RecoveryError):
    """An approval does not belong to this request, key or agent."""


class QuorumNotReached(RecoveryError):
    """Fewer than m agents of one group have approved, or have released their shares."""


class HandoverIncomplete(RecoveryError):
    """A handover step left keys undone; the message names who must do what."""


class WrappedKeyNotProven(RecoveryError):
    """Whoever made the share did not show that it knew the wrapped key in it: it may be out of another message."""


class FileNotAllowed(RecoveryError):
    """A key from a token may go into a file only when the agents allow it, each with ``allow_file``."""


class WrongKeyRecovered(RecoveryError):
    """What was opened is not the key that was asked for."""


class PossessionNotProven(RecoveryError):
    """The host could not prove that it holds the key that it wants to record."""


# --- recovery of data --------------------------------------------------------------------------------------------


class DataError(KeyopsError):
    """A message or file cannot be decrypted; reports name the class as the reason."""


class NotEncrypted(DataError):
    """There is nothing to decrypt: it is signed, compressed or plain."""


class NoKeyForData(DataError):
    """It is encrypted to others than the owners of the given keys: a generation of the key may be missing."""


class DataNotOpened(DataError):
    """The key does not open it, or it was altered. Which of the two is never said: that would make an oracle."""


class DataDamaged(DataError):
    """It cannot be read as what it is: cut off, or altered where that shows."""


class DataUnsupported(DataError):
    """It uses a way of encryption that this host's libraries do not have, or that is not read here."""


class DataTooLarge(DataError):
    """It is larger, or deeper, than one item may be."""
