# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The kinds of findings: stable ID, slug, severity, title and remedy. The table in docs/reference/audit.md is made
from them (tests/lib/page_tables.py).

An ID is never given to another kind, and a kind that nothing yields any more stays here: acceptances, SARIF readers
and past audits name them.
"""

from __future__ import annotations

from dataclasses import dataclass

#: From the mildest to the worst.
SEVERITIES = ("info", "low", "medium", "high", "critical")


@dataclass(frozen=True)
class Kind:
    """One kind of finding.

    Attributes:
        id: ``KL`` and three digits.
        slug: the same for people; an acceptance may name either.
        severity: one of SEVERITIES; a finding may have another.
        title: one line.
        remedy: what to do.
    """

    id: str
    slug: str
    severity: str
    title: str
    remedy: str


WEAK_KEY = Kind(
    *("KL001", "weak-key", "critical", "Weak key"),
    "Generate a new key with an approved algorithm, have it certified, and revoke this key's certificates. Treat "
    "whatever it protected as exposed.",
)
COMPROMISED_KEY = Kind(
    *("KL002", "compromised-key", "critical", "Publicly known private key"),
    "Take it out of service now: anyone can obtain this private key. Revoke its certificates and generate a new key.",
)
READABLE_BY_OTHERS = Kind(
    *("KL003", "readable-by-others", "high", "Private key accessible to other users"),
    "Set its mode to 0600, or use keyops_audit_fix. Replace the key unless every user of this host is trusted with it.",
)
WRONG_OWNER = Kind(
    *("KL004", "wrong-owner", "high", "Private key belongs to the wrong user"),
    "Change the file's owner. keyops_audit_fix does this if keyops_keys or the policy specifies one.",
)
NOT_ENCRYPTED = Kind(
    *("KL005", "not-encrypted", "medium", "Unencrypted private key"),
    "Encrypt it with a passphrase, or move it into a token.",
)
UNKNOWN_USAGE = Kind(
    *("KL006", "unknown-usage", "medium", "Key of unknown usage"),
    "Declare its usage in keyops_keys, certify it for that usage, or remove the key if nobody needs it. Unless it is "
    "archived, this may be its only copy.",
)
DUAL_USAGE = Kind(
    *("KL007", "dual-usage", "high", "One key with more than one usage"),
    "Generate a separate key and certificate for each usage (NIST SP 800-57 Part 1, section 5.2).",
)
USAGE_AGAINST_CERTIFICATE = Kind(
    *("KL008", "usage-against-certificate", "high", "Certificate allows more than the key's usage"),
    "Have a certificate issued that allows the key's own usage only, and revoke the other one.",
)
KEY_IN_TWO_PLACES = Kind(
    *("KL009", "key-in-two-places", "high", "Same private key in more than one location"),
    "Keep one copy and remove the others. If several hosts need a key, generate one on each.",
)
NOT_ARCHIVED = Kind(
    *("KL010", "not-archived", "high", "Encryption key that is not archived"),
    "Archive it with key_archive before it is lost: data encrypted to it cannot be decrypted without it.",
)
ARCHIVED_KEY_SIGNS = Kind(
    *("KL011", "archived-key-signs", "critical", "Archived key that signs"),
    "Revoke its certificates and generate a new key: a signature by an archived key proves nothing. If the key is not "
    "frozen, first check whether the evidence is genuine.",
)
CRYPTOPERIOD_OVER = Kind(
    *("KL012", "cryptoperiod-over", "medium", "Key past its cryptoperiod"),
    "Generate a new key and have it certified. Keep an encryption key archived for as long as its data is needed.",
)
CERTIFICATE_WITHOUT_KEY = Kind(
    *("KL013", "certificate-without-key", "low", "Certificate whose private key was not found"),
    "Remove the certificate if its key is gone, or extend the search to where the key is.",
)
KEY_WITHOUT_CERTIFICATE = Kind(
    *("KL014", "key-without-certificate", "low", "Key without a certificate"),
    "Have it certified, or remove it if nobody needs it. Unless it is archived, this may be its only copy.",
)
QUORUM_UNREACHABLE = Kind(
    *("KL015", "quorum-unreachable", "high", "Fewer agents with valid certificates than recovery requires"),
    "Renew the agents' certificates or enrol new agents while a quorum can still decrypt, then archive again.",
)
AGENT_CERTIFICATE_EXPIRING = Kind(
    *("KL016", "agent-certificate-expiring", "medium", "Recovery agent's certificate is expiring or expired"),
    "Have the agent obtain a new certificate for the same key (agent_certificates), and add it to the recovery group.",
)
VAULT_ORPHAN = Kind(
    *("KL017", "vault-orphan", "low", "Vault object that no record refers to"),
    "Interrupted runs leave such objects, which are harmless. If there are many, destroy them under dual control.",
)
VAULT_SHADOWED = Kind(
    *("KL018", "vault-shadowed", "medium", "Unreachable vault object"),
    "Find out who wrote it: it follows a gap in the numbering, or has an invalid name.",
)
RECORD_UNSOUND = Kind(
    *("KL019", "record-unsound", "high", "Invalid archive record"),
    "Find out who wrote it; if the key has no other revision, archive it again.",
)
RECEIPT_WITHOUT_RECORD = Kind(
    *("KL020", "receipt-without-record", "critical", "Receipt without a matching archive in the vault"),
    "Find out whether this is the vault that the key was archived in, and whether it was rolled back. While the key "
    "still exists, archive it again.",
)
LOG_WENT_BACK = Kind(
    *("KL021", "log-went-back", "critical", "Events are missing from the event log"),
    "The vault was rolled back, truncated or replaced. Compare it with its backups and with the receipts of the hosts. "
    "Once a loss is explained, list it in keyops_known_lost_heads.",
)
LOG_UNSOUND = Kind(
    *("KL022", "log-unsound", "high", "Event log does not verify"),
    "Examine it with lifecycle_log_info. Once a problem is explained, list it in keyops_known_log_problems.",
)
POLICY_VIOLATION = Kind(
    *("KL023", "policy-violation", "medium", "Policy violation"),
    "Bring the key into line with the rule, or change the policy.",
)
KEY_UNREADABLE = Kind(
    *("KL024", "key-unreadable", "low", "Private key that the audit could not read"),
    "Run the audit as root, set the key's passphrase in keyops_keys, or repair the file.",
)
TOKEN_UNSOUND = Kind(
    *("KL025", "token-unsound", "high", "Token that does not enforce its own rules"),
    "Do not keep signing keys on it. Update its firmware or use another token (docs/reference/tokens.md).",
)
HOST_NOT_AUDITED = Kind(
    *("KL026", "host-not-audited", "high", "Host that was not audited"),
    "Find out why the host was unreachable or its task failed, and run the audit again.",
)
PLACE_NOT_AUDITED = Kind(
    *("KL027", "place-not-audited", "info", "Location that was not searched"),
    "Run the audit as root, raise the search limits, or exclude the location explicitly.",
)
ARCHIVE_INCOMPLETE = Kind(
    *("KL028", "archive-incomplete", "critical", "Record whose sealed key or shares are not in the vault"),
    "Restore the vault from a backup, or archive the key again while it exists.",
)
KEY_FROZEN = Kind(
    *("KL029", "key-frozen", "high", "Archived key that is frozen"),
    "Review the evidence in the event log, revoke the key's certificates, and generate a new key. If the evidence is "
    "wrong, a quorum of its agents can unfreeze the key (freeze_lift).",
)
FACTS_CONTRADICT = Kind(
    *("KL030", "facts-contradict", "high", "Host's facts contradict the public key"),
    "Find out who tampered with the host, and trust none of its facts until then.",
)
KEY_LOST = Kind(
    *("KL031", "key-lost", "critical", "Archived key that is lost"),
    "Recover it with the playbook request before it is needed. Do not generate a replacement: no other key can "
    "decrypt its data.",
)
REQUESTER_CERTIFICATE_ENDS = Kind(
    *("KL032", "requester-certificate-ends", "medium", "Certificate for recovery requests is expiring or expired"),
    "Have a new one issued. With an expired certificate, the host cannot request lost keys. The role recovery renews "
    "a self-signed one automatically.",
)
AGENTS_UNPROVEN = Kind(
    *("KL033", "agents-unproven", "info", "Recovery group with too few current proofs"),
    "Have the agents run the playbook prove. It detects unusable agent keys before a recovery depends on them.",
)
RETENTION_OVER = Kind(
    *("KL034", "retention-over", "info", "Archived key past its retention period"),
    "Have its agents decide to destroy it (the playbook decide), or place a hold (the playbook hold).",
)
ESCROW_BEHIND = Kind(
    *("KL035", "escrow-behind", "info", "Keys that an escrow agency does not have yet"),
    "Write a new deposit and have it received (the playbook deposit).",
)
OPEN_TO_QUANTUM_COMPUTERS = Kind(
    *("KL036", "open-to-quantum-computers", "info", "Archived keys protected only by RSA or ECDH"),
    "Have the agents generate post-quantum keys (the playbook enrol), add the layer (protect), and have them decide to "
    "destroy the shares without it.",
)
GROUP_UNPROVEN = Kind(
    *("KL037", "group-unproven", "medium", "Recovery group whose new shares are not yet verified"),
    "Have all its new agents run the playbook take_over, the prover last, and then complete_handover. Until then only "
    "the old agents can recover the keys, so they must keep their own keys.",
)
NOT_RECOVERABLE = Kind(
    *("KL038", "not-recoverable", "critical", "Archived key that today's agents cannot recover"),
    "Have the former agents hand their shares over while they still have their keys (docs/reference/agents.md). If "
    "the key is "
    "still on its host, archive it again.",
)
KEY_WITHOUT_HOST = Kind(
    *("KL039", "key-without-host", "info", "Archived key whose host is not in the inventory"),
    "The archive may be its only copy. Keep it for as long as its data is needed, then destroy it (the playbook "
    "decide).",
)
AGENT_UNAVAILABLE = Kind(
    *("KL040", "agent-unavailable", "high", "Recovery agent who is lost or has failed a proof"),
    "Have the agent restore their keys and prove them, or replace the agent (both with the playbook agents) "
    "while the others still form a quorum.",
)
CERTIFICATE_EXPIRED = Kind(
    *("KL041", "certificate-expired", "high", "Expired certificate of a declared key"),
    "Renew it: the playbook provision does if the key has an issuer. If the key is kept only to decrypt old data, "
    "accept this finding.",
)
CERTIFICATE_EXPIRING = Kind(
    *("KL042", "certificate-expiring", "medium", "Certificate of a declared key that expires soon"),
    "Renew it before it expires: the playbook provision does if the key has an issuer.",
)
KEY_BANNED = Kind(
    *("KL043", "key-banned", "critical", "Key that was reported as compromised"),
    "Run the playbook compromise with its key ID, which replaces it or says what to do with this copy.",
)
KEY_RETURNED = Kind(
    *("KL044", "key-returned", "high", "Rotated key that is back in use"),
    "Find out what brought it back, such as a restore of files, and rotate it again by its key ID.",
)

KINDS = tuple(value for value in list(globals().values()) if isinstance(value, Kind))
BY_ID = {kind.id: kind for kind in KINDS}
BY_NAME = {**BY_ID, **{kind.slug: kind for kind in KINDS}}
