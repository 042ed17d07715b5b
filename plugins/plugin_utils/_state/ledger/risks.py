# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a wrong object in the vault can cause, whether it is forged or stored by mistake.

Each kind in kinds.py names its risk. The texts are Markdown: the table in docs/threat-model.md is generated from them.

Invariant: by itself, a note may restrict a run, warn, end a restriction, have a key replaced, or finish a ban or
revocation after the checks of ownership. It never destroys a CA's key, and never chooses a file to send, its
recipient, or a certificate to publish.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Risk:
    """The effect of a wrong object, and what limits that effect."""

    effect: str
    limit: str


STATEMENT = Risk(
    "A delay",
    "It counts only with a valid signature",
)
HOLD = Risk(
    "An archive or a revision is not destroyed",
    "Releasing a hold takes a quorum",
)
DESTRUCTION = Risk(
    "An archive or a revision is reported as destroyed, and runs refuse to use it",
    "The mark erases no ciphertext",
)
FREEZE = Risk(
    "A key is refused for archival or recovery, or is replaced; a false or missing alarm in `status`",
    "No archive is destroyed, and a quorum can unfreeze a key",
)
CERTIFICATE = Risk(
    "A false certificate in reports, or among those delivered with a host's archived keys",
    "It selects no key for a ban. It enters the address book or the chain of a person's file only if a receipt, a"
    " declared CA or a trusted root vouches for it; with nothing to verify against, it is added with a warning."
    " A recovered certificate gets no root, and only CA certificates that have signed the one before them",
)
BAN = Risk(
    "Whatever its content, the key is banned for ever. `apply` replaces and destroys it, even if other hosts use"
    " it on a token. A CA's certificates count as revoked",
    "A CA's key is destroyed only by a run that names it, such as `compromise`. Archives remain recoverable",
)
REVOCATION = Risk(
    "A certificate counts as revoked. A file or token CA signs no CRL, even for a real revocation, until its "
    "operator [dismisses the note](reference/ca.md#lost-records); a repeated `compromise` skips that "
    "certificate at other kinds of issuers",
    "A note never adds an entry to a CRL, and issuance continues. The CA heeds only notes of unexpired "
    "certificates that it has signed",
)
REPORTED_REVOCATION = Risk(
    "`apply` replaces the key, even a CA's. A CA's certificate blocks the chains that contain it, until the CA "
    "has another. A file or token CA signs no CRL until its operator "
    "[dismisses the note](reference/ca.md#lost-records)",
    "It adds no entry to a CRL",
)
REVOKED_CA = Risk(
    "All certificates below a [CA](reference/ca.md#a-stolen-or-revoked-ca) are blocked, until it has a new key or"
    " you change the issuer. An entry in `signing/affected/` blocks nothing, but can hide which certificates a "
    "later theft affects",
    "Installed keys and certificates stay in service until they can be replaced, and `status` and the audit "
    "report them at once. A key with `reuse_key` is kept. An entry is ignored unless it matches the CA's public "
    "key",
)
OWNER = Risk(
    "A person's keys are skipped as if they had left, or renewed after they have; a departure lists other "
    "certificates than it should",
    "Every skipped key causes a warning; review a departure's list with `--check`. A host's claim to a key that "
    "another host has proven is ignored, unless the inventory lacks that host and the location is the same, as "
    "after a renaming",
)
HOST_STATE = Risk(
    "A forged `rebuilt` gives a compromised host keys and certificates again, without a warning. `compromised` or"
    " `retired` takes a host out of service, so that it no longer protects a key that it shares on a token",
    "Banned keys stay banned",
)
AGENT_STATE = Risk(
    "A key stays on its host or keeps its groups; a false alarm; a hidden decline",
    "An agent's later proof cancels an absence, and the next run of `agents` corrects the state of a handover",
)
GROUP = Risk(
    "Sealing to a recovery group is refused, or a mistake in the inventory's groups is not",
    "The agents' certificates come only from the inventory, and the next run of `agents` corrects the note",
)
DISK = Risk(
    "A false status, or a disk key that is replaced early or late",
    "A [keyslot](#disk-keys-and-age-identities) is removed only if the volume's header agrees",
)
ARCHIVE = Risk(
    "A delay; an extra revision, which `status` may count as recoverable",
    "A share must match the record, and the decrypted key its ID. Proofs and drills detect false shares",
)
WRITE_OFF = Risk(
    "An unrecoverable key no longer fails `status`",
    "It erases no ciphertext",
)
LOCATION = Risk(
    "A lost key is not reported; or a key is falsely reported as lost, which blocks provisioning at that location",
    "A key is written only where the host's inventory or the recovery request specifies. The audit also checks "
    "the records",
)
DESCRIPTION = Risk(
    "A recovery or a revocation waits for the operator; advice names the wrong playbook of the project; a key whose "
    "item has lost its passphrase is recovered unencrypted",
    "Names, issuer, path, owner and passphrase come only from an item, and a command's limit and variables from the "
    "run",
)
FILE_FORM = Risk(
    "A key is recovered in an encoding, or with an alias, that its application cannot read",
    "Only an item removes a passphrase or selects weaker ciphers",
)
SHARED_KEY = Risk(
    "A key stays on a shared token; a host seems to have given up a key that it still uses; a successor from "
    "before a theft is activated",
    "A removal still needs its own [reason](reference/keys.md#removing-a-key)",
)
OBSERVATION = Risk(
    "A false or missing report or warning; a run that fails for work that does not exist; a former root that stays in "
    "a `ca_file`, with a warning",
    "It moves no key to another host",
)
CA_COPY = Risk(
    "False dates in `status`; an offline root's older, unexpired CRL for a new member; a CA's former key seems to"
    " be needed, or no longer; a wrong CRL in `crl_directory` while an offline root is absent; a `crl_url` that gives "
    "no answer fails a run, or only warns",
    "It makes no root trusted, and a CRL's signature is verified. It replaces no unexpired CRL of another key",
)
PERSON_NAME = Risk(
    "A name is refused, or leads to another person's keys in a request",
    "The agents see the owner of each key",
)
PERSON = Risk(
    "New keys are withheld or repeated. `people` finishes a feigned order: it bans keys and revokes their "
    "certificates, for any number of people",
    "Each key must be [that person's](#peoples-files). Addresses come from the list, and paths from the station's"
    " layout",
)
ISSUANCE = Risk(
    "Different certificates on the hosts of a shared key; a renewal too many or too few after a change of issuer;"
    " a revocation is sent to the wrong issuer",
    "Another host's certificate is installed only if it has the CA key and content of one that was just issued",
)
DELIVERY = Risk(
    "An owner gets a password that does not open their file",
    "It reveals no password",
)
COPY = Risk(
    "A false account of what a deposit or a merged copy contained",
    "It changes no archive",
)
REQUEST = Risk(
    "Agents are asked for something that the officer has not ordered, or miss a letter",
    "Agents [verify each request](#what-an-agent-must-do) out of band",
)
WAIT = Risk(
    "A waiting period ends early",
    "The other conditions for [retiring a revision](#retiring-a-revision) remain",
)
EVENT = Risk(
    "`migrate` closes the vault for new keys. `accept_rollback` hides a rollback, and a dismissal hides a lost "
    "ban. Histories and retirements believe `recover` and `export`",
    "If the log is signed, `verify_log` and the audit report the event, and no error names the address in such a "
    "`migrate`. Other runs check no signatures",
)
