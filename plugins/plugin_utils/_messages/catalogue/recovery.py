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
        Kind.PROBLEM,
        "A request for all of a person's keys leaves out keys of a former owner, or of other owners with the person's "
        "addresses",
        "If they are the same person's, request them for those owners, with the same reason",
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
        "A decision covers the named owner's keys, as asked. Other owners' keys for the same addresses stay as they "
        "are",
        "If they are the same person's, name them in `keyops_decision_keys`",
        is_about_host=False,
    ),
    Entry(
        "frozen-key-not-requested",
        Kind.PROBLEM,
        "A request for all of an owner's keys leaves out a frozen one",
        "Have its agents unfreeze it, and request the keys again",
    ),
    Entry(
        "destroyed-key-not-requested",
        Kind.ADVICE,
        "A request for all of an owner's keys skips one whose archive the agents have destroyed on purpose",
        is_about_host=False,
    ),
    Entry(
        "written-off-key-not-requested",
        Kind.ADVICE,
        "A request for all of an owner's keys skips one that an operator has written off as unrecoverable",
        is_about_host=False,
    ),
    Entry(
        "key-of-unknown-owner",
        Kind.ADVICE,
        "A request has all of the owner's valid archives. Another archive is too damaged to show its owner, and "
        "`status` fails for it",
        "see key_archive_info",
        is_about_host=False,
    ),
    Entry(
        "request-keeps-its-expiry",
        Kind.PROBLEM,
        "`expires_in` is not applied, because the same request is already open with another lifetime",
        "To keep that request, repeat the command with its earlier expires_in. For a new one, which the agents must "
        "approve again, give another reason",
        is_acceptable=False,
    ),
    Entry(
        "request-file-unreadable",
        Kind.ADVICE,
        "A host skips the unreadable file of an earlier recovery request. Its keys can be requested again, and "
        "`recover` fails for that request",
    ),
    Entry(
        "request-without-layer",
        Kind.ADVICE,
        "A request works without the optional post-quantum layer, because the controller lacks ML-KEM. The audit "
        "reports that",
        is_about_host=False,
    ),
    Entry(
        "items-unreadable-in-recovery",
        Kind.ADVICE,
        "Keys are requested or recovered as asked. They do not need the host's items, which are invalid and fail "
        "`apply`",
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
        "A key is requested into a token that will never release it again, as its item declares. Its archive stays",
        "To allow that, set extractable: true in its item before the recovery; this request remains valid",
    ),
    Entry(
        "key-has-other-agents",
        Kind.ADVICE,
        "An agent approves the requested keys of which they have a share. The others have other agents",
        is_about_host=False,
    ),
    Entry(
        "share-not-released",
        Kind.ADVICE,
        "An agent cannot release their share of one of the requested keys. The agent's command fails for that anyway",
        is_about_host=False,
    ),
    Entry(
        "approval-without-layer",
        Kind.ADVICE,
        "An approval is valid without the optional post-quantum layer, because the agent's machine lacks ML-KEM. The "
        "audit reports that",
        is_about_host=False,
    ),
    Entry(
        "approval-file-unusable",
        Kind.ADVICE,
        "A damaged or unreadable file with approvals is skipped. The recovery fails anyway unless the others are a "
        "quorum",
        is_about_host=False,
    ),
    Entry(
        "recovered-by-former-quorum",
        Kind.ADVICE,
        "Keys are recovered with the old shares of replaced agents, which are valid until they are retired",
        "Run the playbook agents to retire the old shares",
        is_about_host=False,
    ),
    Entry(
        "banned-key-recovered",
        Kind.ADVICE,
        "A banned key is recovered as asked, to decrypt old data. It stays banned",
        "use it only to decrypt old data, then remove it",
    ),
    Entry(
        "recovered-keys-not-sealed",
        Kind.ADVICE,
        "Keys are recovered, and keep their existing archives. The current groups are invalid, and `apply` fails for "
        "that",
    ),
    Entry(
        "recovered-key-without-certificate",
        Kind.ADVICE,
        "A key is recovered, and has no certificate that `certificate_on_token` could store. `apply` stores one once "
        "it is issued",
    ),
    Entry(
        "certificate-not-restored",
        Kind.PROBLEM,
        "A key is recovered, but its certificate cannot be written",
        "Correct the file or its directory, and run recover again with this request's ID in keyops_request_id",
    ),
    Entry(
        "restored-without-chain",
        Kind.ADVICE,
        "A key and its certificate are restored. No run can tell whether it needs a chain, because its issuer is "
        "unknown",
        "Unless the issuer is a root, add the chain to the file",
    ),
    Entry(
        "chain-source-unreadable",
        Kind.ADVICE,
        "A key and its certificate are restored. One of the optional sources of its chain is unreadable, and the "
        "others are used",
    ),
    Entry(
        "disk-key-not-requested",
        Kind.ADVICE,
        "A request for all of an owner's keys skips disk keys, which are released only when they are requested by name",
        "If the volume does not unlock, request it with `keyops_request_disk`",
        is_about_host=False,
    ),
    Entry(
        "disk-key-may-not-unlock",
        Kind.ADVICE,
        "A stale, replaced or untested disk key is requested as asked. Only trying it shows whether it unlocks the "
        "volume",
        is_about_host=False,
    ),
    Entry(
        "volume-has-other-keys",
        Kind.ADVICE,
        "The latest key of a volume is requested. Only trying them shows which of its keys unlocks it",
        "If it does not unlock the volume, request another by its key ID",
        is_about_host=False,
    ),
    Entry(
        "disk-is-absent",
        Kind.PROBLEM,
        "A declared device is absent, so its disk key was not checked",
        "Attach it. If it is gone, set `retired: true`",
    ),
    Entry(
        "other-volume-is-absent",
        Kind.ADVICE,
        "Volumes take turns at one device. The attached one is checked, and the other keeps its archived key",
        "If it is gone, list it by UUID with `retired: true`",
    ),
    Entry(
        "exposed-volume-is-absent",
        Kind.PROBLEM,
        "A volume whose disk key was released or compromised is absent",
        "Attach it, and run again",
    ),
    Entry(
        "disk-header-damaged",
        Kind.PROBLEM,
        "One of the two copies of a LUKS header is damaged",
        "Run `cryptsetup repair`",
    ),
    Entry(
        "keyslot-not-recorded",
        Kind.ADVICE,
        "A keyslot that this host has not recorded, such as a clone's, is left alone. It is not marked as a released "
        "or stolen key",
        "Remove the keyslot",
    ),
    Entry(
        "exposed-keyslot-not-recorded",
        Kind.PROBLEM,
        "An unrecorded keyslot is marked as a disk key that was released or compromised",
        "Remove the keyslot",
    ),
    Entry(
        "released-disk-key-kept",
        Kind.ADVICE,
        "The request for a released disk key has just expired by the controller's clock, but not yet by the host's, "
        "so its requester may still use the key. The next `apply` after that replaces it, or fails after a day",
        "If a clock is wrong, correct it",
    ),
    Entry(
        "released-disk-key-overdue",
        Kind.PROBLEM,
        "A released disk key is not replaced, because its request expired over a day ago by the controller's clock, "
        "and has not by the host's",
        "Correct the clock that is wrong",
    ),
)
