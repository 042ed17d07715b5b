# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the vault, and about archiving in it."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "missing-vault",
        Kind.REFUSAL,
        "There is no SQLite vault at `vault.path`",
        "Correct the path, or restore a backup. The playbook `vault` creates a new vault, which recovers no old key",
        is_acceptable=False,
    ),
    Entry(
        "host-has-another-vault",
        Kind.REFUSAL,
        "A host has archived other keys, and the task's vault has none of them, so no key is archived there",
        "Correct `keyops_vault`. If the other vault is lost, accept this one with the playbook `merge`",
    ),
    Entry(
        "vault-on-network-file-system",
        Kind.REFUSAL,
        "A SQLite vault would be created on a network file system, where it can be corrupted. An existing one is used, "
        "but fails the run",
        "Keep the file on a local disk, or use a vault server",
    ),
    Entry(
        "old-vault-server",
        Kind.ADVICE,
        "The vault server has answered without an error, but is older than the tested versions of OpenBao",
        "Upgrade to 2.7 or later",
        is_about_host=False,
    ),
    Entry(
        "secret-id-expires",
        Kind.ADVICE,
        "An agent's login to the vault server works, and less than a quarter of its secret ID's lifetime is left",
        "Ask an administrator of the vault server for a new one",
        is_about_host=False,
    ),
    Entry(
        "vault-readme-not-written",
        Kind.PROBLEM,
        "The login may not store the instructions for recovering keys without this software",
        "Add the path that the message names to its policy",
    ),
    Entry(
        "vault-rolled-back",
        Kind.PROBLEM,
        "The vault's log lacks an event that it is known to have had, so bans, holds and keys may be missing",
        "Run the playbook `merge` with any newer copy, and with `keyops_accept_rollback`",
        is_acceptable=False,
    ),
    Entry(
        "recovery-from-older-vault",
        Kind.ADVICE,
        "Keys are requested or recovered as asked, from a vault that was rolled back. `status` and `apply` fail for "
        "the rollback",
        "Run the playbook `merge` with any newer copy, and with `keyops_accept_rollback`",
        is_about_host=False,
    ),
    Entry(
        "log-head-not-remembered",
        Kind.ADVICE,
        "The controller cannot write its state directory, so it remembers nothing new of the vault's log, like a CI "
        "job. The run's work is unaffected, and it still fails for a rollback that earlier heads, expected heads or "
        "receipts reveal",
        "Correct the directory that the message names",
        is_about_host=False,
    ),
    Entry(
        "rollback-not-checked",
        Kind.PROBLEM,
        "The controller cannot read the heads in its state directory, so a restored vault that lacks bans or holds "
        "may go unnoticed",
        "Correct the directory that the message names",
        is_about_host=False,
    ),
    Entry(
        "invalid-record-skipped",
        Kind.ADVICE,
        "An invalid archive record is ignored, and the key's valid records are used. `status` fails if they cannot "
        "recover the key",
        "Find out who changed it; the playbook verify_log checks the vault's log",
        is_about_host=False,
    ),
    Entry(
        "post-quantum-layer-missing",
        Kind.PROBLEM,
        "Agents have post-quantum keys, but the controller's libraries cannot add that layer to their shares",
        "Install `cryptography` 48 or later on the controller, and run `agents`",
    ),
    Entry(
        "requested-key-may-sign",
        Kind.ADVICE,
        "A key is requested or approved as asked, with an alarm for the agents that it may sign. `status` and the "
        "audit fail for the alarm",
        "Find out why it signs before any agent approves",
        is_about_host=False,
    ),
    Entry(
        "archived-key-certified-for-signing",
        Kind.ADVICE,
        "A CA has certified an archived key for signing. The key is frozen, and the run fails anyway, because it "
        "refuses that certificate",
        "Report the key to the playbook `compromise`",
        is_about_host=False,
    ),
    Entry(
        "vault-not-updated",
        Kind.PROBLEM,
        "The vault lacks what a run has found about certificates, revocations, items, CSRs or a CA, so the status is "
        "out of date",
        "Correct the cause, and repeat the same command",
    ),
    Entry(
        "owner-name-of-another-person",
        Kind.ADVICE,
        "The keys of the named owner are selected, as asked. That name is also an address or a former owner of a "
        "person in `keyops_people`",
        "To select that person's keys, give the ID as the owner",
        is_about_host=False,
    ),
    Entry(
        "former-owner-of-two-people",
        Kind.PROBLEM,
        "Two people have the same former owner, so neither history has its keys",
        "Correct the column `former_owners`, and run the playbook `people`",
    ),
    Entry(
        "address-of-several-people",
        Kind.ADVICE,
        "A search of the status shows the keys of all people who have had the address",
        "Give the ID of the person",
        is_about_host=False,
    ),
    Entry(
        "history-has-former-owner",
        Kind.ADVICE,
        "A person's history includes the keys of a former owner, as the list of people declares",
        is_about_host=False,
    ),
    Entry(
        "merge-leaves-keys-out",
        Kind.PROBLEM,
        "Archived keys, bans or other objects are not restored, because the copy is not trusted, is a deposit, or is "
        "from a later release",
        "Keep the copy. If it has stayed in your custody, repeat the merge with the variable that the message names",
    ),
    Entry(
        "incomplete-vault-copy",
        Kind.PROBLEM,
        "The merged copy lacks a lost event too",
        "If there is a newer copy, merge that",
    ),
    Entry(
        "invalid-statements-not-merged",
        Kind.ADVICE,
        "A copy has statements that no known agent has signed. They are skipped, and the playbook `merge` fails for "
        "them anyway",
        "A successor must be listed in recovery_groups",
        is_about_host=False,
    ),
    Entry(
        "unknown-signer-not-merged",
        Kind.ADVICE,
        "A merge skips the statements of an agent who has no share and is in no recovery group, so no key depends on "
        "them",
        "If the change is still pending, add the successor to keyops_recovery_groups and repeat this command; if "
        "there was none, find out who wrote them",
        is_about_host=False,
    ),
    Entry(
        "agent-change-not-merged",
        Kind.ADVICE,
        "A merge omits a copy's change of agents, because it does not apply to the vault's own revisions. Their "
        "archives stay valid, and the next run of `agents` begins the change that the inventory declares. `status` "
        "fails if a key is not recoverable meanwhile",
        "Repeat the change with the playbook `agents`, and keep the copy until it is complete",
        is_about_host=False,
    ),
    Entry(
        "destroyed-statements-not-merged",
        Kind.ADVICE,
        "A merge does not bring back statements that a decision has destroyed in the vault",
        is_about_host=False,
    ),
    Entry(
        "colliding-revisions-not-merged",
        Kind.ADVICE,
        "Keys were archived again after a restore, so the vault keeps those newer archives of the same keys, and "
        "notes a trusted copy's certificates. `status` fails if today's agents cannot recover them",
        "Keep the copy until `status` passes",
        is_about_host=False,
    ),
    Entry(
        "destruction-not-merged",
        Kind.PROBLEM,
        "The vault has keys or shares that are destroyed in a copy",
        "Repeat the decisions, with the playbooks `decide` and `agents`",
    ),
    Entry(
        "copy-has-signing-keys",
        Kind.PROBLEM,
        "A merge finds that the copy or the vault has the archive of a signing key that is not banned",
        "Report the key to the playbook `compromise`",
    ),
    Entry(
        "merged-keys-not-revoked",
        Kind.PROBLEM,
        "A copy has keys of a person that the order for a lost device has not revoked",
        "Repeat the order with the same reason",
    ),
    Entry(
        "unfinished-order-not-merged",
        Kind.PROBLEM,
        "An order of the playbook `people` is only in a copy, and its revocations are unfinished",
        "Repeat the order",
    ),
    Entry(
        "finished-order-not-merged",
        Kind.ADVICE,
        "An order of the playbook `people` is only in a copy, but was finished, so it needs no repetition",
        "Do not repeat it. If a device still lacks keys, order `keyops_people_add_device` with a new reason",
        is_about_host=False,
    ),
    Entry(
        "log-problem-migrated",
        Kind.ADVICE,
        "A migration has copied the event log exactly, with a defect that the source has too. `verify_log` fails for "
        "it",
        "Examine the log with lifecycle_log_info",
        is_about_host=False,
    ),
    Entry(
        "foreign-entries-not-migrated",
        Kind.ADVICE,
        "A migration has copied every vault object. Other programs' entries stay in the source",
        "Copy them yourself if you need them",
        is_about_host=False,
    ),
    Entry(
        "event-index-not-stored",
        Kind.ADVICE,
        "The status is complete but slower, because the controller cannot keep its index of the event log",
        "Set `XDG_STATE_HOME` to a writable directory that persists",
        is_about_host=False,
    ),
    Entry(
        "keys-not-in-deposit",
        Kind.ADVICE,
        "A deposit has every key that is archived to its group, and names the others. `apply` adds the group on each "
        "host that lists it",
        "Run apply on their hosts with this group in keyops_recovery_groups",
        is_about_host=False,
    ),
    Entry(
        "unused-disk-keys-not-deposited",
        Kind.ADVICE,
        "A deposit names the disk keys that are not archived to its group and that no volume depends on: replaced, "
        "retired or untested ones",
        is_about_host=False,
    ),
    Entry(
        "previous-deposit-kept",
        Kind.ADVICE,
        "The new deposit is written. The previous one is from a newer state of the vault or from another vault, so it "
        "is kept under another name",
        "Tell the agency to keep its copy too. Each vault needs a deposit file of its own (docs/reference/vault.md)",
        is_about_host=False,
    ),
)
