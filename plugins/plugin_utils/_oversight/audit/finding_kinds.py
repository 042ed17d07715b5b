# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the kinds of audit findings, each with a stable ID, slug, severity, title and remedy.

The table in docs/reference/status-and-audit.md is generated from them (tests/lib/page_tables.py).

An ID is never reused, and a kind stays here even if no check reports it any more, because acceptances, SARIF consumers
and past audits refer to it.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from ....module_utils._protocol.common import RemedyRow
from . import finding_steps as steps

#: In ascending order.
SEVERITIES = ("info", "low", "medium", "high", "critical")


@dataclass(frozen=True)
class Kind:
    """One kind of finding.

    Attributes:
        id: ``KL`` and three digits.
        slug: A readable alternative to the ID. An acceptance may use either.
        severity: One of ``SEVERITIES``. An individual finding may override it.
        title: A one-line summary.
        remedy: Instructions for fixing the problem.
        step: The part of the remedy that a program can follow. Without one, the remedy needs a person's judgement.
        offers_acceptance: Whether the remedy names a case in which the finding should be accepted.
    """

    id: str
    slug: str
    severity: str
    title: str
    remedy: str
    step: RemedyRow | None = field(default=None, hash=False)
    offers_acceptance: bool = False

    def list_steps(self) -> tuple[RemedyRow, ...]:
        """Return the steps of the remedy, with their placeholders."""
        step = self.step or steps.define(self.remedy, "investigate")
        return (step, steps.ACCEPT) if self.offers_acceptance else (step,)


WEAK_KEY = Kind(
    id="KL001",
    slug="weak-key",
    severity="critical",
    title="Weak key",
    remedy=(
        "Generate a new key with an approved algorithm, have it certified, and revoke this key's certificates. Treat "
        "whatever it protected as exposed."
    ),
)
COMPROMISED_KEY = Kind(
    id="KL002",
    slug="compromised-key",
    severity="critical",
    title="Publicly known private key",
    remedy=(
        "Take it out of service now: anyone can obtain this private key. Revoke its certificates and generate a new "
        "key."
    ),
)
READABLE_BY_OTHERS = Kind(
    id="KL003",
    slug="readable-by-others",
    severity="high",
    title="Private key accessible to other users",
    remedy=(
        "Set its mode to 0600, or use keyops_audit_fix. Replace the key unless every user of this host is trusted with "
        "it."
    ),
)
WRONG_OWNER = Kind(
    id="KL004",
    slug="wrong-owner",
    severity="high",
    title="Private key belongs to the wrong user",
    remedy="Change the file's owner. keyops_audit_fix does this if keyops_keys or the policy specifies one.",
)
NOT_ENCRYPTED = Kind(
    id="KL005",
    slug="not-encrypted",
    severity="medium",
    title="Unencrypted private key",
    remedy="Encrypt it with a passphrase, or move it into a token.",
)
UNKNOWN_USAGE = Kind(
    id="KL006",
    slug="unknown-usage",
    severity="medium",
    title="Key of unknown usage",
    remedy=(
        "Declare its usage in keyops_keys, certify it for that usage, or remove the key if nobody needs it. Unless it "
        "is archived, this may be its only copy."
    ),
)
DUAL_USAGE = Kind(
    id="KL007",
    slug="dual-usage",
    severity="high",
    title="One key with more than one usage",
    remedy=(
        "Generate a separate key and certificate for each usage (NIST SP 800-57 Part 1, section 5.2). While data is "
        "encrypted to the old key, keep it and accept this finding."
    ),
    step=steps.define("Generate a separate key", "replace_key", key_id=steps.KEY_ID),
    offers_acceptance=True,
)
USAGE_AGAINST_CERTIFICATE = Kind(
    id="KL008",
    slug="usage-against-certificate",
    severity="high",
    title="Certificate allows more than the key's usage",
    remedy=(
        "Have a certificate issued that allows the key's own usage only, and revoke the other one. If its file must "
        "stay, accept this finding."
    ),
    offers_acceptance=True,
)
KEY_IN_TWO_PLACES = Kind(
    id="KL009",
    slug="key-in-two-places",
    severity="high",
    title="Same private key in more than one location",
    remedy=(
        "Keep one copy and remove the others. If several hosts need a key, generate one on each. If they must share "
        "a decryption key, declare it in keyops_keys of each. For any other copy that must stay, accept this finding."
    ),
    offers_acceptance=True,
)
NOT_ARCHIVED = Kind(
    id="KL010",
    slug="not-archived",
    severity="high",
    title="Encryption key that is not archived",
    remedy="Run the playbook apply before it is lost: data encrypted to it cannot be decrypted without it.",
    step=steps.APPLY,
)
ARCHIVED_KEY_SIGNS = Kind(
    id="KL011",
    slug="archived-key-signs",
    severity="critical",
    title="Archived key that signs",
    remedy=(
        "Revoke its certificates and generate a new key: a signature by an archived key proves nothing. If the key is "
        "not frozen, first check whether the evidence is genuine. Once the key is out of use, accept this finding."
    ),
    step=steps.REPLACE_KEY,
    offers_acceptance=True,
)
CRYPTOPERIOD_OVER = Kind(
    id="KL012",
    slug="cryptoperiod-over",
    severity="medium",
    title="Key past its cryptoperiod",
    remedy=(
        "Generate a new key and have it certified. Keep an encryption key archived for as long as its data is needed."
    ),
)
CERTIFICATE_WITHOUT_KEY = Kind(
    id="KL013",
    slug="certificate-without-key",
    severity="low",
    title="Certificate whose private key was not found",
    remedy="Remove the certificate if its key is gone, or extend the search to where the key is.",
)
KEY_WITHOUT_CERTIFICATE = Kind(
    id="KL014",
    slug="key-without-certificate",
    severity="low",
    title="Key without a certificate",
    remedy="Have it certified, or remove it if nobody needs it. Unless it is archived, this may be its only copy.",
)
QUORUM_UNREACHABLE = Kind(
    id="KL015",
    slug="quorum-unreachable",
    severity="high",
    title="Fewer agents with valid certificates than recovery requires",
    remedy="Renew the agents' certificates or enrol new agents while a quorum can still decrypt, then run apply.",
    step=steps.define("Renew the agents' certificates", "renew_agent"),
)
AGENT_CERTIFICATE_EXPIRING = Kind(
    id="KL016",
    slug="agent-certificate-expiring",
    severity="medium",
    title="Recovery agent's certificate is expiring or expired",
    remedy=(
        "Have the agent obtain a new certificate for the same key, with keyops-agent renew or from the CA that issued "
        "it, and add it to the recovery group."
    ),
    step=steps.define("Have the agent obtain a new certificate", "renew_agent"),
)
VAULT_ORPHAN = Kind(
    id="KL017",
    slug="vault-orphan",
    severity="low",
    title="Vault object that no record refers to",
    remedy=(
        "Interrupted runs leave such objects, which are harmless. If there are many, destroy them under dual control."
    ),
)
VAULT_SHADOWED = Kind(
    id="KL018",
    slug="vault-shadowed",
    severity="medium",
    title="Unreachable vault object",
    remedy="Find out who wrote it: it follows a gap in the numbering, or has an invalid name.",
)
RECORD_UNSOUND = Kind(
    id="KL019",
    slug="record-unsound",
    severity="high",
    title="Invalid archive record",
    remedy="Find out who wrote it; if the key has no other revision, archive it again.",
)
RECEIPT_WITHOUT_RECORD = Kind(
    id="KL020",
    slug="receipt-without-record",
    severity="critical",
    title="Receipt without a matching archive in the vault",
    remedy=(
        "Find out whether this is the vault that the key was archived in, and whether it was rolled back. While the "
        "key still exists, archive it again. Once the loss is explained, accept this finding."
    ),
    step=steps.define("While the key still exists, archive it again", "run", playbook="apply"),
    offers_acceptance=True,
)
LOG_WENT_BACK = Kind(
    id="KL021",
    slug="log-went-back",
    severity="critical",
    title="Events are missing from the event log",
    remedy=(
        "The vault was rolled back, truncated or replaced. Compare it with its backups and with the receipts of the "
        "hosts. Once a loss is explained, list it in keyops_known_lost_heads."
    ),
)
LOG_UNSOUND = Kind(
    id="KL022",
    slug="log-unsound",
    severity="high",
    title="Event log does not verify",
    remedy="Examine it with lifecycle_log_info. Once a problem is explained, list it in keyops_known_log_problems.",
)
POLICY_VIOLATION = Kind(
    id="KL023",
    slug="policy-violation",
    severity="medium",
    title="Policy violation",
    remedy="Bring the key into line with the rule, or change the policy.",
)
KEY_UNREADABLE = Kind(
    id="KL024",
    slug="key-unreadable",
    severity="low",
    title="Private key that the audit could not read",
    remedy="Run the audit as root, set the key's passphrase in keyops_keys, or repair the file.",
)
TOKEN_UNSOUND = Kind(
    id="KL025",
    slug="token-unsound",
    severity="high",
    title="Token that does not enforce its own rules",
    remedy="Do not keep signing keys on it. Update its firmware or use another token (docs/reference/tokens.md).",
)
HOST_NOT_AUDITED = Kind(
    id="KL026",
    slug="host-not-audited",
    severity="high",
    title="Host that was not audited",
    remedy="Find out why the host was unreachable or its task failed, and run the audit again.",
    step=steps.define("Find out why the host was unreachable", "reach_host", host=steps.HOST),
)
PLACE_NOT_AUDITED = Kind(
    id="KL027",
    slug="place-not-audited",
    severity="info",
    title="Location that was not searched",
    remedy="Run the audit as root, raise the search limits, or exclude the location explicitly.",
)
#: The remedies for particular causes of the two kinds above.
CORRECT_VARIABLE = steps.build_single_step(
    "Correct the variable that the details name, and run the audit again.", "correct"
)
CORRECT_PATH = steps.build_single_step(
    "Correct the path in keyops_audit_paths, or remove it from that list for this host.", "correct"
)
REPAIR_STATE = steps.build_single_step(
    "Correct the problem on the controller that the details name, and run the audit again.", "investigate"
)
ARCHIVE_INCOMPLETE = Kind(
    id="KL028",
    slug="archive-incomplete",
    severity="critical",
    title="Record whose sealed key or shares are not in the vault",
    remedy="Restore the vault from a backup, or archive the key again while it exists.",
    step=steps.define("archive the key again while it exists", "run", playbook="apply"),
)
KEY_FROZEN = Kind(
    id="KL029",
    slug="key-frozen",
    severity="high",
    title="Archived key that is frozen",
    remedy=(
        "Review the evidence in the event log, revoke the key's certificates, and generate a new key. If the evidence "
        "is wrong, a quorum of its agents can unfreeze the key (the playbook agents with keyops_unfreeze). "
        "Otherwise, once the key is out of use, accept this finding."
    ),
    step=steps.REPLACE_KEY,
    offers_acceptance=True,
)
FACTS_CONTRADICT = Kind(
    id="KL030",
    slug="facts-contradict",
    severity="high",
    title="Host's facts contradict the public key",
    remedy="Find out who tampered with the host, and trust none of its facts until then.",
)
KEY_LOST = Kind(
    id="KL031",
    slug="key-lost",
    severity="critical",
    title="Archived key that is lost",
    remedy=(
        "Recover it with the playbook request before it is needed. Do not generate a replacement: no other key can "
        "decrypt its data."
    ),
)
REQUESTER_CERTIFICATE_ENDS = Kind(
    id="KL032",
    slug="requester-certificate-ends",
    severity="medium",
    title="Certificate for recovery requests is expiring or expired",
    remedy=(
        "Have a new one issued. With an expired certificate, the host cannot request lost keys. The role recovery "
        "renews a self-signed one automatically."
    ),
)
AGENTS_UNPROVEN = Kind(
    id="KL033",
    slug="agents-unproven",
    severity="info",
    title="Recovery group with too few current proofs",
    remedy=(
        "Run the playbook agents, and have the agents answer its letters. Their proofs detect unusable agent keys "
        "before a recovery depends on them."
    ),
    step=steps.define("Run the playbook agents, and have the agents answer its letters", "collect_replies"),
)
RETENTION_OVER = Kind(
    id="KL034",
    slug="retention-over",
    severity="info",
    title="Archived key past its retention period",
    remedy="Have its agents decide to destroy it (the playbook decide), or place a hold (the playbook hold).",
)
ESCROW_BEHIND = Kind(
    id="KL035",
    slug="escrow-behind",
    severity="info",
    title="Keys that an escrow agency does not have yet",
    remedy="Write a new deposit and have it received (the playbook deposit).",
)
OPEN_TO_QUANTUM_COMPUTERS = Kind(
    id="KL036",
    slug="open-to-quantum-computers",
    severity="info",
    title="Archived keys whose shares lack the post-quantum layer",
    remedy=(
        "Have the agents generate post-quantum keys (keyops-agent enrol). Then run the playbook agents until it has "
        "added the layer, and the shares without it are destroyed. The layer protects only ML-KEM keys and disk keys, "
        "so also replace RSA, EC and X25519 keys (docs/how-to/change-a-key.md)."
    ),
)
GROUP_UNPROVEN = Kind(
    id="KL037",
    slug="group-unproven",
    severity="medium",
    title="Recovery group whose new shares are not yet verified",
    remedy=(
        "Repeat the playbook agents until it passes, and have the new agents answer its letters. Until then "
        "only the old agents can recover the keys, so they must keep their own keys."
    ),
)
NOT_RECOVERABLE = Kind(
    id="KL038",
    slug="not-recoverable",
    severity="critical",
    title="Archived key that today's agents cannot recover",
    remedy=(
        "Have the former agents hand their shares over while they still have their keys (docs/reference/agents.md). If "
        "the key is still on its host, archive it again."
    ),
)
KEY_WITHOUT_HOST = Kind(
    id="KL039",
    slug="key-without-host",
    severity="info",
    title="Archived key whose host is not in the inventory",
    remedy=(
        "The archive may be its only copy. Keep it for as long as its data is needed, then destroy it (the playbook "
        "decide)."
    ),
)
AGENT_UNAVAILABLE = Kind(
    id="KL040",
    slug="agent-unavailable",
    severity="high",
    title="Recovery agent who is lost or has failed a proof",
    remedy=(
        "Have the agent restore their keys and prove them, or replace the agent (both with the playbook agents) while "
        "the others still form a quorum."
    ),
    step=steps.define("replace the agent", "replace_agent", agent=steps.PLACE),
)
CERTIFICATE_EXPIRED = Kind(
    id="KL041",
    slug="certificate-expired",
    severity="high",
    title="Expired certificate of a declared key",
    remedy=(
        "Renew it: the playbook apply does if the key has an issuer. If the key is kept only to decrypt old data, "
        "accept this finding."
    ),
    offers_acceptance=True,
)
CERTIFICATE_EXPIRING = Kind(
    id="KL042",
    slug="certificate-expiring",
    severity="medium",
    title="Certificate of a declared key that expires soon",
    remedy="Its renewal is overdue. The playbook apply renews it if the key has an issuer; run that daily.",
)
KEY_BANNED = Kind(
    id="KL043",
    slug="key-banned",
    severity="critical",
    title="Key that was reported as compromised",
    remedy="Run the playbook compromise with its key ID, which replaces it or says what to do with this copy.",
    step=steps.define(
        "Run the playbook compromise with its key ID",
        "run",
        playbook="compromise",
        keyops_compromised_keys=steps.KEY_ID,
        keyops_reason="REASON",
    ),
)
KEY_RETURNED = Kind(
    id="KL044",
    slug="key-returned",
    severity="high",
    title="Rotated key that is back in use",
    remedy="Find out what brought it back, such as a restore of files, and rotate it again by its key ID.",
    step=steps.define("rotate it again by its key ID", "run", playbook="apply", keyops_rotate_key_ids=steps.KEY_ID),
)
DISK_KEY_STALE = Kind(
    id="KL045",
    slug="disk-key-stale",
    severity="high",
    title="Disk key whose keyslot has changed",
    remedy=(
        "Find out what changed the header. List the volume in keyops_disks with passphrase or key_file, or with "
        "retired: true if it no longer exists, and run the playbook apply."
    ),
    step=steps.THEN_APPLY,
)
VOLUME_UNPROTECTED = Kind(
    id="KL046",
    slug="volume-unprotected",
    severity="medium",
    title="LUKS volume without an archived recovery key",
    remedy=(
        "List the volume in keyops_disks with passphrase or key_file, and run the playbook apply. If its data "
        "needs no recovery, accept this finding."
    ),
    step=steps.THEN_APPLY,
    offers_acceptance=True,
)
VOLUME_NOT_CHECKED = Kind(
    id="KL047",
    slug="volume-not-checked",
    severity="low",
    title="LUKS volume that was not checked",
    remedy=(
        "Attach the device, install cryptsetup, and run the audit again as root. If the volume no longer exists, "
        "remove it from crypttab, and set retired: true in keyops_disks."
    ),
)
KEY_OF_DEPARTED_OWNER = Kind(
    id="KL048",
    slug="key-of-departed-owner",
    severity="medium",
    title="Key of a person who has left",
    remedy=(
        "Give it an item with state: absent and run the playbook apply; its archive remains. If its item has a new "
        "owner, first rotate the key by its key ID. If this copy is needed, accept this finding."
    ),
    offers_acceptance=True,
)
CERTIFICATE_REVOKED = Kind(
    id="KL049",
    slug="certificate-revoked",
    severity="high",
    title="Revoked certificate of a declared key",
    remedy="Run the playbook apply, which replaces the key and its certificate or names the obstacle.",
    step=steps.APPLY,
)
CHANGE_ROLLED_BACK = Kind(
    id="KL050",
    slug="change-rolled-back",
    severity="medium",
    title="New key or certificate that was rolled back",
    remedy="Run the playbook apply, which tries it again, and names the service if that still fails.",
    step=steps.APPLY,
)
CA_KEY_EXTRACTABLE = Kind(
    id="KL051",
    slug="ca-key-extractable",
    severity="info",
    title="CA key that can leave its token in wrapped form",
    remedy=(
        "If the vendor's backup needs that, restrict the logins that may wrap keys, and accept this finding. Otherwise "
        "remove extractable from its item, and rotate the key."
    ),
    offers_acceptance=True,
)
KEY_THROUGH_MEMORY = Kind(
    id="KL052",
    slug="key-through-memory",
    severity="info",
    title="Token key that has passed through a host's memory",
    remedy=(
        "If the key must never have existed outside a token, replace it with one on a token that can wrap keys. "
        "Otherwise accept this finding."
    ),
    offers_acceptance=True,
)
CRL_EXPIRED = Kind(
    id="KL053",
    slug="crl-expired",
    severity="high",
    title="Expired CRL of a CA whose certificates are in use",
    remedy=(
        "Run the playbook apply while the CA's key is available, and publish the new CRL. If no client checks it, "
        "accept this finding."
    ),
    step=steps.APPLY,
    offers_acceptance=True,
)
CRL_EXPIRING = Kind(
    id="KL054",
    slug="crl-expiring",
    severity="medium",
    title="CRL that expires soon",
    remedy="Run the playbook apply while the CA's key is available, and publish the new CRL.",
    step=steps.APPLY,
)
KEY_MISSING = Kind(
    id="KL055",
    slug="key-missing",
    severity="high",
    title="Declared key that was in service and is gone",
    remedy="Restore the key, or run the playbook apply, which prints how to recover or replace it.",
)
KEY_OF_REPLACED_HOST = Kind(
    id="KL056",
    slug="key-of-replaced-host",
    severity="medium",
    title="Archived key that a host's replacement lacks",
    remedy="Recover the key to the new host. If its data is not needed, retire the former host.",
)
FIPS_MODE_BYPASSED = Kind(
    id="KL057",
    slug="fips-mode-bypassed",
    severity="medium",
    title="FIPS host whose modules run outside FIPS mode",
    remedy=(
        "Set ansible_python_interpreter to a Python that uses the distribution's cryptography. If the host needs "
        "PyPI's build for post-quantum keys, accept this finding."
    ),
    offers_acceptance=True,
)
INCIDENT_UNFINISHED = Kind(
    id="KL058",
    slug="incident-unfinished",
    severity="high",
    title="Compromise, retirement or departure that is not finished",
    remedy=(
        "Repeat the playbook compromise or retire_host until it passes. Record a revocation at another CA with "
        "keyops_revoked_by_hand."
    ),
)
DELIVERED_CERTIFICATE_EXPIRING = Kind(
    id="KL059",
    slug="delivered-certificate-expiring",
    severity="medium",
    title="Delivered certificate that is expiring, expired or revoked",
    remedy="Deliver a new key to its owner, or record that the owner has left.",
)
DELIVERY_NOT_TAKEN = Kind(
    id="KL060",
    slug="delivery-not-taken",
    severity="low",
    title="File or password page that was not taken in two weeks",
    remedy="Hand it over, remove it from the station, and run the playbook people.",
)
UNDECLARED_KEY_LOST = Kind(
    id="KL061",
    slug="undeclared-key-lost",
    severity="high",
    title="Archived key that is lost, and is not in keyops_keys",
    remedy=(
        "Add it to keyops_keys, and run the playbook apply, which prints how to recover it. To give it up, "
        "run apply with an item for it that has state: absent. While that must wait, accept this finding."
    ),
    offers_acceptance=True,
)
UNDECLARED_CERTIFICATE_EXPIRED = Kind(
    id="KL062",
    slug="undeclared-certificate-expired",
    severity="high",
    title="Expired certificate of a key that is not in keyops_keys",
    remedy="Add the key to keyops_keys and run the playbook apply, or accept this finding.",
    offers_acceptance=True,
)
UNDECLARED_CRL_DUE = Kind(
    id="KL063",
    slug="undeclared-crl-due",
    severity="medium",
    title="Outdated CRL for a key that is not in keyops_keys",
    remedy="Add the key to keyops_keys and run the playbook apply, or accept this finding.",
    offers_acceptance=True,
)
KEY_OVERWRITTEN = Kind(
    id="KL064",
    slug="key-overwritten",
    severity="high",
    title="Archived key that another key has overwritten",
    remedy="Recover it with the playbook request. If its data is not needed, give it up with lost: replace.",
)
VOUCHED_CERTIFICATE = Kind(
    id="KL065",
    slug="vouched-certificate",
    severity="low",
    title="Certificate that is ignored as evidence of usage",
    remedy=(
        "If its key only decrypts, accept this finding, and keep the entry in keyops_vouched_certificates as long as "
        "the key is archived. If its key also signs, remove the entry and replace the key."
    ),
    offers_acceptance=True,
)
RECORD_MISSING = Kind(
    id="KL066",
    slug="record-missing",
    severity="critical",
    title="Archived key whose record has been deleted",
    remedy=(
        "Run the playbook apply, which archives the key again if a host still has it. Otherwise run the playbook "
        "merge with a backup of the vault. If the key is not needed, accept this finding."
    ),
    step=steps.APPLY,
    offers_acceptance=True,
)

#: All kinds above, in the order of their definition.
KINDS = tuple(value for value in list(globals().values()) if isinstance(value, Kind))
BY_ID = {kind.id: kind for kind in KINDS}
_BY_SLUG = {kind.slug: kind for kind in KINDS}
#: By ID and by slug.
BY_NAME = BY_ID | _BY_SLUG
