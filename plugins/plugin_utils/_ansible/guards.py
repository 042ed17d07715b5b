# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What each action can destroy, and which rules of a policy apply to it.

Every action declares its ``Guards``; there is no default. The checks run in the entry files, because most concern one
key among many. tests/unit/test_guards.py runs every declared guard, and docs/reference/policy.md lists policy checks.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class GuardedLoss:
    """Something that cannot be recreated. The action keeps it while the vault is rolled back or migrated."""

    subject: str


@dataclass(frozen=True)
class UnguardedLoss:
    """Something that cannot be recreated, and that the action destroys without consulting the vault."""

    subject: str
    reason: str


@dataclass(frozen=True)
class PolicyCheck:
    """Rules that an action checks before it creates or changes the subject.

    Attributes:
        refuses: Whether a violation of an enforced rule stops the change. Otherwise it causes a warning.
        exceptions: The cases in which the rules are not enforced, with the reason.
    """

    subject: str
    rules: tuple[str, ...]
    refuses: bool
    exceptions: str = ""


@dataclass(frozen=True)
class PolicyExemption:
    """A key, certificate or recovery group that an action creates or changes without consulting the policy."""

    subject: str
    reason: str


@dataclass(frozen=True)
class Guards:
    """An action's declaration.

    Attributes:
        destroys: What it destroys or overwrites that cannot be recreated.
        policy: One entry for each way in which it creates or changes a key, a certificate or a recovery group.
    """

    destroys: tuple[GuardedLoss | UnguardedLoss, ...]
    policy: tuple[PolicyCheck | PolicyExemption, ...]


# --- what can be lost --------------------------------------------------------------------------------------------

DECRYPTION_KEY = GuardedLoss("a key that may have encrypted data")
KEYSLOT = GuardedLoss("the keyslot of an earlier disk key")
TOKEN_KEY = GuardedLoss("a key on a token, which other hosts may use")
TOKEN_IN_USE = GuardedLoss("a token's keys, if the task has the option protected_keys")
DEPOSIT = GuardedLoss("an earlier deposit")
ARCHIVE = GuardedLoss("an archived key, or shares of it")
REPLACED_SHARES = GuardedLoss("shares that a change of agents has replaced")
SHARES_OF_LOST_QUORUM = GuardedLoss("the shares of a group that has lost its quorum")
UNRECOVERABLE_KEY = GuardedLoss("the alarm for a key that nobody can recover, by a write-off")
HOST = GuardedLoss("a host's certificates and receipts")
KEY_IN_SERVICE = GuardedLoss("the use of a key, by a ban")

SIGNING_KEY = UnguardedLoss(
    "a key file that has only signed", "No vault has a copy, and a stale vault must not stop a renewal."
)
WAIVED_KEY = UnguardedLoss("a key file without an archive", "Its item accepts the loss, whatever the vault holds.")
EXPORTED_FILE = UnguardedLoss("an earlier exported file", "Only the option force overwrites it.")
TOKEN_CONTENT = UnguardedLoss("a token's objects, otherwise", "Only its serial number in destroy_objects erases them.")
COPIED_ARCHIVE = UnguardedLoss("an archive in the new vault", "The source vault has already destroyed it.")

# --- what a policy restricts -------------------------------------------------------------------------------------

_STORAGE_RULES = ("protection", "maximum_mode", "owners", "groups", "encrypted_file")
_EXTENSION_RULES = (
    "certificate_required_key_usage",
    "certificate_forbidden_key_usage",
    "certificate_required_extended_key_usage",
    "certificate_forbidden_extended_key_usage",
    "certificate_tls_key_exchange",
)
_GROUP_RULES = ("minimum_threshold", "minimum_agents", "post_quantum_layer", "minimum_layer_algorithm")

KEY = PolicyCheck(
    "A key is generated or kept",
    ("algorithms", *_STORAGE_RULES, "through_memory"),
    refuses=True,
    exceptions="If the item sets no mode, an existing file keeps its own, and the run fails at its end.",
)
WAIVER = PolicyCheck("A key may be destroyed without its archive", ("archive",), refuses=True)
NO_ARCHIVE = PolicyCheck("A decryption key is not to be archived", ("archive",), refuses=True)
CSR = PolicyCheck(
    "A CSR is created",
    ("algorithms", "archive", *_EXTENSION_RULES),
    refuses=True,
    exceptions="Only the audit and `apply` check cryptoperiods, because a key's age may be unknown.",
)
CERTIFICATE = PolicyCheck(
    "A new certificate is installed",
    ("certificate_max_validity", *_EXTENSION_RULES),
    refuses=True,
    exceptions="A certificate that is already in use stays, so that its service keeps working.",
)
CA_KEY = PolicyCheck(
    "The key of a file or token CA signs a certificate",
    ("algorithms", *_STORAGE_RULES),
    refuses=True,
    exceptions="Only an item's first certificate is refused, so services keep working. A renewal is a problem.",
)
ARCHIVING = PolicyCheck(
    "A key is archived",
    ("archive", "required_recovery_groups", "allowed_recovery_groups", *_GROUP_RULES),
    refuses=True,
    exceptions="The algorithm is not checked, because old data needs old, weak keys.",
)
GROUP_CHANGE = PolicyCheck(
    "A recovery group changes",
    _GROUP_RULES,
    refuses=True,
    exceptions="A violation that the change does not cause only warns, so that a lost agent can be replaced.",
)
EXPORT = PolicyCheck(
    "A key is exported",
    ("export",),
    refuses=True,
    exceptions="The rules on storage do not apply to the owner's copy.",
)
_RECOVERY_EXCEPTIONS = "A policy never stands between a quorum and its data. Disk keys and drills are exempt."
REQUEST = PolicyCheck(
    "A recovery is requested", ("protection", "through_memory"), refuses=False, exceptions=_RECOVERY_EXCEPTIONS
)
RECOVERY = PolicyCheck(
    "A key is recovered", (*_STORAGE_RULES, "through_memory"), refuses=False, exceptions=_RECOVERY_EXCEPTIONS
)

LATER_ARCHIVE = PolicyExemption(
    "A decryption key is generated in a file, and not archived",
    "A later task may archive it. The role `apply` refuses it, and it gets no CSR until then.",
)
ISSUED_CERTIFICATE = PolicyExemption(
    "A CA issues a certificate", "It is checked when it is installed, because only its host knows the key's usage."
)
CHECKED_CERTIFICATE = PolicyExemption(
    "An installed certificate is copied or restored", "It was checked when it was installed."
)
REVOCATION = PolicyExemption(
    "A key is banned, a certificate revoked or a CRL signed", "Nothing may delay the response to a theft."
)
DATA_RECOVERY = PolicyExemption("Data is decrypted with an archived key", "The key is only in memory.")
REQUESTER = PolicyExemption(
    "A host's key for signing recovery requests is certified", "A policy never stands between a quorum and its data."
)
AGENT_KEY = PolicyExemption(
    "An agent's keys are certified",
    "An agent's keys are checked when a group uses them.",
)
COPIED_SHARES = PolicyExemption("Archives are copied", "No key becomes readable to anyone else.")
DESTRUCTION = PolicyExemption(
    "An archive is destroyed",
    "A quorum decides. `archive_retention` tells the audit when a key is due; a hold keeps it.",
)
PERMISSIONS = PolicyExemption(
    "A key file's mode or owner is set",
    "The module does not know the key's usage. The audit passes it only values that correct a finding.",
)
