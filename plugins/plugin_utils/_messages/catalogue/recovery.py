# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about recovering keys and data, and about disks."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES = (
    Entry(
        "expired-request-not-removed",
        Kind.PROBLEM,
        "A host may keep the ephemeral key of an expired recovery request, because the run cannot remove it",
        "Let the run's user read and write `requests` in the state directory",
    ),
    Entry(
        "data-left-encrypted",
        Kind.REFUSAL,
        "A directory is not sealed, and its recovery request stays open, because some of its data was not decrypted",
        "Read the reasons in the overview. Data for another owner's keys needs a case of its own",
    ),
    Entry(
        "request-is-incomplete",
        Kind.ADVICE,
        "Keys with a certificate for the owner's address are archived for other owners, and were not requested",
        "Request them for those owners, with `keyops_request_email`",
        is_about_host=False,
    ),
    Entry(
        "address-has-other-owner",
        Kind.ADVICE,
        "Keys of another owner have a certificate for one of the person's addresses",
        "If that is the same person, request them for that owner",
        is_about_host=False,
    ),
    Entry(
        "former-owner-needs-request",
        Kind.ADVICE,
        "Some of a person's keys are archived for a former owner, and need a request of their own",
        "Request them for that owner",
        is_about_host=False,
    ),
    Entry(
        "hold-is-incomplete",
        Kind.PROBLEM,
        "A hold leaves out other owners' keys for the person's addresses",
        "If they are the same person's, run `hold` with their IDs in `keyops_decision_keys`",
    ),
    Entry(
        "selection-is-incomplete",
        Kind.ADVICE,
        "A decision does not cover other owners' keys for the person's addresses",
        "If they are the same person's, name them in `keyops_decision_keys`",
        is_about_host=False,
    ),
    Entry(
        "frozen-key-not-requested",
        Kind.ADVICE,
        "A request for all of an owner's keys leaves out a frozen one",
        is_about_host=False,
    ),
    Entry(
        "destroyed-key-not-requested",
        Kind.ADVICE,
        "A request for all of an owner's keys leaves out a destroyed one",
        is_about_host=False,
    ),
    Entry(
        "written-off-key-not-requested",
        Kind.ADVICE,
        "A request for all of an owner's keys leaves out one that is written off",
        is_about_host=False,
    ),
    Entry(
        "key-of-unknown-owner",
        Kind.ADVICE,
        "A key in the vault has no valid record, so it may belong to the requested owner",
        "see key_archive_info",
        is_about_host=False,
    ),
    Entry(
        "request-keeps-its-expiry",
        Kind.ADVICE,
        "An open recovery request is reused, although `expires_in` differs",
        "For another expiry, give another reason: that creates a new request, which the agents must approve again",
    ),
    Entry(
        "request-file-unreadable",
        Kind.ADVICE,
        "The file of an open recovery request on a host cannot be read",
    ),
    Entry(
        "request-without-layer",
        Kind.ADVICE,
        "The controller lacks ML-KEM, so approvals will lack the post-quantum layer of their shares",
        is_about_host=False,
    ),
    Entry(
        "items-unreadable-in-recovery",
        Kind.ADVICE,
        "A request or a recovery goes on without the host's items, which are invalid",
        "Correct `keyops_keys`",
    ),
    Entry(
        "recovery-without-item",
        Kind.REFUSAL,
        "A requested key has no item, so its passphrase and its owner are unknown",
        "Recover it in the play that declares it, or give its destination in keyops_recover_keys",
        is_acceptable=False,
    ),
    Entry(
        "recovery-lacks-passphrase",
        Kind.REFUSAL,
        "A requested key was encrypted, and its item has no passphrase",
        "Set passphrase in the item, or passphrase: '' to store the key unencrypted",
        is_acceptable=False,
    ),
    Entry(
        "recovered-key-unextractable",
        Kind.ADVICE,
        "A key is requested into a token that will never release it again",
        "To allow that, set extractable: true in its item before the recovery; this request remains valid",
    ),
    Entry(
        "key-has-other-agents",
        Kind.ADVICE,
        "An agent is no agent of one of the requested keys, and approves only the others",
        is_about_host=False,
    ),
    Entry(
        "share-not-released",
        Kind.ADVICE,
        "An agent cannot release their share of one of the requested keys",
        is_about_host=False,
    ),
    Entry(
        "approval-without-layer",
        Kind.ADVICE,
        "An agent's machine lacks ML-KEM, so the approval has no post-quantum layer",
        is_about_host=False,
    ),
    Entry(
        "approval-file-unusable",
        Kind.ADVICE,
        "A file with approvals is damaged or unreadable",
        is_about_host=False,
    ),
    Entry(
        "recovered-by-former-quorum",
        Kind.ADVICE,
        "Agents who have been replaced have released keys with their old shares",
        "Run the playbook agents to retire the old shares",
        is_about_host=False,
    ),
    Entry(
        "banned-key-recovered",
        Kind.ADVICE,
        "A recovered key is banned as compromised",
        "use it only to decrypt old data, then remove it",
    ),
    Entry(
        "recovered-keys-not-sealed",
        Kind.ADVICE,
        "Keys that were recovered through memory could not be sealed to the current groups",
    ),
    Entry(
        "recovered-key-without-certificate",
        Kind.ADVICE,
        "A recovered key has `certificate_on_token`, but no certificate",
    ),
    Entry(
        "certificate-not-restored",
        Kind.ADVICE,
        "A key is recovered, but its certificate cannot be written",
        "Correct the file or its directory, and run recover again with this request's ID in keyops_request_id",
    ),
    Entry(
        "restored-without-chain",
        Kind.ADVICE,
        "A certificate is restored without a chain, because its issuer's certificate was not found",
        "Unless the issuer is a root, add the chain to the file",
    ),
    Entry(
        "chain-source-unreadable",
        Kind.ADVICE,
        "A file that may have the chain of a restored certificate cannot be read",
    ),
    Entry(
        "disk-key-not-requested",
        Kind.ADVICE,
        "A request for all of an owner's keys leaves out a disk key",
        "If the volume does not unlock, request it with `keyops_request_disk`",
        is_about_host=False,
    ),
    Entry(
        "disk-key-may-not-unlock",
        Kind.ADVICE,
        "A requested disk key is stale, replaced or untested",
        is_about_host=False,
    ),
    Entry(
        "volume-has-other-keys",
        Kind.ADVICE,
        "No key of a volume is known to unlock it, and the latest was chosen",
        "If it does not unlock the volume, request another by its key ID",
        is_about_host=False,
    ),
    Entry(
        "disk-is-absent",
        Kind.ADVICE,
        "A declared device is absent, so its disk key was not checked",
        "If it is gone, set `retired: true`",
    ),
    Entry(
        "other-volume-is-absent",
        Kind.ADVICE,
        "A device shows another volume than before, and the earlier one was not checked",
        "If it is gone, list it by UUID with `retired: true`",
    ),
    Entry(
        "exposed-volume-is-absent",
        Kind.ADVICE,
        "A volume whose disk key was released or compromised is absent",
        "Attach it, and run again",
    ),
    Entry(
        "disk-header-damaged",
        Kind.ADVICE,
        "One of the two copies of a LUKS header is damaged",
        "Run `cryptsetup repair`",
    ),
    Entry(
        "keyslot-not-recorded",
        Kind.ADVICE,
        "A keyslot is marked as a disk key, but is not recorded for this host",
        "Remove the keyslot",
    ),
    Entry(
        "exposed-keyslot-not-recorded",
        Kind.ADVICE,
        "An unrecorded keyslot is marked as a disk key that was released or compromised",
        "Remove the keyslot",
    ),
    Entry(
        "released-disk-key-kept",
        Kind.ADVICE,
        "A released disk key is kept, because its request has not expired by the host's clock",
        "If a clock is wrong, correct it",
    ),
    Entry(
        "undeclared-disk",
        Kind.ADVICE,
        "A volume has a disk key, but no item",
        "List it, with retired: true if it has left this host",
    ),
)
