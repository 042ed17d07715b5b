# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The paths of all objects in the vault (docs/formats.md). No path contains a name that a user chose.

A parameter ``number`` is the position in a series of objects, which are added but never modified.
"""

from __future__ import annotations

# The prefixes by which objects are listed or recognized.
SEALED_KEYS = "sealed/"
SHARES = "shares/"
LAYERED_SHARES = "layered/"
SIGNING = "signing/"
FREEZES = "freezes/"
HOLDS = "holds/"
DESTROYED = "destroyed/"
RECORDS = "records/"
LOCATIONS = "places/"
LOCATION_SUMMARIES = "places/summary/"
REQUESTS = "requests/"
DECISIONS = "decisions/"
APPROVALS = "approvals/"
UNFREEZE_APPROVALS = "lifts/"
DEPOSITS = "deposits/"
EVENTS = "events/"
LETTERS = "requests/letter/"
MAILBOXES = "requests/mailbox/"
DISK_REQUESTS = "requests/disk/"
HANDOVERS = "approvals/handover/"
REPLACEMENTS = "approvals/replacement/"
SUCCESSIONS = "approvals/succession/"
AGENT_STATES = "freezes/agent/"
HANDOVER_STATES = "freezes/successor/"
BANS = "freezes/ban/"
HOST_STATES = "freezes/host/"
OWNER_STATES = "freezes/owner/"
DISK_SLOTS = "freezes/disk/"
ALARMS = "freezes/alarm/"
DEPARTED_KEYS = "freezes/departed/"
KEY_OWNERS = "signing/owner/"
PEOPLE = "signing/person/"
RETIRED_REVISIONS = "destroyed/revision/"
MERGED_LOGS = "deposits/log/"

#: Every top-level prefix, in the order in which objects may appear: no object comes before one that it refers to or
#: that forbids its use, and the event that records an action comes last.
PREFIXES = (
    "sealed",
    "shares",
    "layered",
    "signing",
    "freezes",
    "holds",
    "destroyed",
    "records",
    "places",
    "requests",
    "decisions",
    "approvals",
    "lifts",
    "deliveries",
    "deposits",
    "events",
)


def record(key_id: str, number: int) -> str:
    """Return the vault path of version ``number`` of an archived key's metadata, such as its owner and certificates."""
    return f"records/{key_id}/{number}"


def records_of(key_id: str) -> str:
    """Return the prefix of all versions of an archived key's metadata."""
    return f"records/{key_id}/"


def key_locations(host_digest: str, number: int) -> str:
    """Return the vault path of a list of the archived keys that are expected on a host, with their paths or URIs."""
    return f"places/{host_digest}/{number}"


def location_summary(host_digest: str, number: int) -> str:
    """Return the vault path of a summary of a host's lists of expected keys, which saves reading the earlier lists."""
    return f"{LOCATION_SUMMARIES}{host_digest}/{number}"


def key_holder(key_id: str, number: int) -> str:
    """Return the vault path of a note that names a host which has an archived key, but has not archived it itself."""
    return f"places/holder/{key_id}/{number}"


def file_form(digest: str, number: int) -> str:
    """Return the vault path of a note on how one host's file encodes one archived key."""
    return f"places/form/{digest}/{number}"


def indexed_hosts(number: int) -> str:
    """Return the vault path of a list of hosts for whose keys all notes of ``key_holder`` exist."""
    return f"places/indexed/{number}"


def item_descriptions(host_digest: str, number: int) -> str:
    """Return the vault path of a note in the journal that describes a host's items."""
    return f"places/items/{host_digest}/{number}"


def sealed_key(digest: str) -> str:
    """Return the vault path of an archived, encrypted private key, by the digest of the ciphertext."""
    return f"sealed/{digest}"


def share(agent_id: str, digest: str) -> str:
    """Return the vault path of a recovery agent's encrypted Shamir share of the secret that protects a key."""
    return f"shares/{agent_id}/{digest}"


def layered_share(agent_id: str, digest: str) -> str:
    """Return the vault path of a recovery agent's secret share that has additional post-quantum (ML-KEM) encryption."""
    return f"layered/{agent_id}/{digest}"


def as_plain_share(path: str) -> str:
    """Return the path of a share without the post-quantum layer, given its path with the layer."""
    return SHARES + path.removeprefix(LAYERED_SHARES)


def as_layered_share(path: str) -> str:
    """Return the path of a share with the post-quantum layer, given its path without the layer."""
    return LAYERED_SHARES + path.removeprefix(SHARES)


def recovery_request(request_id: str) -> str:
    """Return the vault path of a host's signed request to recover archived keys."""
    return f"requests/{request_id}"


def disk_request(key_id: str, number: int) -> str:
    """Return the vault path of a note that names a recovery request for a disk key."""
    return f"{DISK_REQUESTS}{key_id}/{number}"


def letter(letter_id: str) -> str:
    """Return the vault path of a letter: a message that asks a recovery agent for one step, such as an approval."""
    return f"{LETTERS}{letter_id}"


def mailbox(number: int) -> str:
    """Return the vault path of one version of the list of pending letters (task messages) to recovery agents."""
    return f"{MAILBOXES}{number:012d}"


def letter_reply(letter_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's signed reply to a letter (a message that assigns a task)."""
    return f"approvals/answer/{letter_id}/{agent_id}/{number}"


def approval(request_id: str, key_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's approval of a request to recover one archived key."""
    return f"approvals/{request_id}/{key_id}/{agent_id}/{number}"


def approvals_of(request_id: str) -> str:
    """Return the prefix of all approvals of a recovery request."""
    return f"approvals/{request_id}/"


def handover(successor_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of the secret shares that a departing recovery agent passes to the agent's successor.

    The path starts with ``approvals/`` and ends with ``<agent_id>/<number>``, because the vault's access rules let the
    departing agent (``agent_id``) create such paths.
    """
    return f"{HANDOVERS}{successor_id}/{agent_id}/{number}"


def proof(agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's signed proof that they can still decrypt their secret shares."""
    return f"approvals/proof/{agent_id}/{agent_id}/{number}"


def replacement(recipient_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of the Shamir shares that one recovery agent sends to another to split the secret anew."""
    return f"{REPLACEMENTS}{recipient_id}/{agent_id}/{number}"


def succession(successor_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's signed statement that names the agent who replaces them.

    The statement is kept small, without secret shares, because it is fetched whenever an archived key's metadata is.
    """
    return f"{SUCCESSIONS}{successor_id}/{agent_id}/{number}"


def successions_of(successor_id: str) -> str:
    """Return the prefix of the statements that name this recovery agent as a successor."""
    return f"{SUCCESSIONS}{successor_id}/"


def takeover(predecessor_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a new recovery agent's signed confirmation of receiving a departing agent's shares."""
    return f"approvals/takeover/{predecessor_id}/{agent_id}/{number}"


def event(number: int) -> str:
    """Return the vault path of an entry in the event log."""
    return f"{EVENTS}{number:012d}"


def signing_key(key_id: str) -> str:
    """Return the vault path of a key's entry in the register of keys that sign, and so must never be archived."""
    return f"signing/{key_id}"


def freeze(key_id: str, number: int) -> str:
    """Return the vault path of a freeze, which blocks the recovery of an archived key."""
    return f"freezes/{key_id}/{number}"


# The following objects are under freezes/ and signing/, where archivers and auditors may write notes.


def ban(key_id: str) -> str:
    """Return the vault path of the object that marks a key as compromised."""
    return f"{BANS}{key_id}"


def host_state(host_digest: str, number: int) -> str:
    """Return the vault path of an object that marks a host as compromised, retired or rebuilt."""
    return f"{HOST_STATES}{host_digest}/{number}"


def alarm(key_id: str) -> str:
    """Return the vault path of the warning that an archived key, which should only decrypt, appears to sign too."""
    return f"{ALARMS}{key_id}"


def handover_state(agent_id: str, number: int) -> str:
    """Return the vault path of the status of a transfer of secret shares to a new recovery agent.

    The status is pending, declined or closed; ``number`` counts its changes.
    """
    return f"{HANDOVER_STATES}{agent_id}/{number}"


def recovery_group(name_digest: str, number: int) -> str:
    """Return the vault path of a note with which the playbook ``agents`` allows keys to be sealed to a group."""
    return f"{DESTROYED}group/{name_digest}/{number}"


def agent_state(agent_id: str, number: int) -> str:
    """Return the vault path of an object that marks a recovery agent as absent, or as available again."""
    return f"{AGENT_STATES}{agent_id}/{number}"


#: The prefixes of the objects that record certificates in use, replaced keys and revoked certificates.
KNOWN_CERTIFICATES = "signing/certificate/"
REPLACED_KEYS = "signing/replaced/"
REVOKED = "signing/revoked/"
REPORTED_REVOCATIONS = "signing/reported/"
AFFECTED_CAS = "signing/affected/"
TAINTED_CAS = "signing/tainted/"
#: The prefix of the objects that record, by host, the keys that provisioning manages and their certificate files.
MANAGED_KEYS = "signing/managed/"


def known_certificate(name: str) -> str:
    """Return the vault path of a certificate that was observed on a host."""
    return KNOWN_CERTIFICATES + name


def replaced_key(name: str) -> str:
    """Return the vault path of the note that a rotation on a host has replaced a key."""
    return REPLACED_KEYS + name


def revocation(certificate_digest: str) -> str:
    """Return the vault path of the note that a certificate is revoked."""
    return REVOKED + certificate_digest


def reported_revocation(certificate_digest: str) -> str:
    """Return the vault path of the note that an issuer has reported a certificate as revoked."""
    return REPORTED_REVOCATIONS + certificate_digest


def withheld_revocations(name: str, number: int) -> str:
    """Return the vault path of a note in the journal of the revocations that are on no CRL yet."""
    return f"signing/ca/{name}{number:012d}"


def tainted_ca(key_id: str) -> str:
    """Return the vault path of the note that a certificate of a CA's key was revoked for compromise."""
    return TAINTED_CAS + key_id


def affected_ca(identifier_digest: str) -> str:
    """Return the vault path of the index entry that leads from a CA's key identifier to its key."""
    return AFFECTED_CAS + identifier_digest


def managed_key(host_digest: str, name: str) -> str:
    """Return the vault path of a note about a key that provisioning manages on a host."""
    return managed_keys_of(host_digest) + name


def managed_keys_of(host_digest: str) -> str:
    """Return the prefix of the notes about the keys that provisioning manages on a host."""
    return f"{MANAGED_KEYS}{host_digest}/"


def certificate_issuer(certificate_digest: str) -> str:
    """Return the vault path of the note that identifies a certificate's issuer."""
    return f"signing/issuer/{certificate_digest}"


#: The prefix of the objects that record the chains of the CAs that have certified decryption keys.
CA_CHAINS = "signing/chain/"


def ca_chain(name: str) -> str:
    """Return the vault path of a CA's certificate with its chain."""
    return CA_CHAINS + name


def key_owner(key_id: str, host_digest: str, number: int) -> str:
    """Return the vault path of a note that names the owner of a key on a host.

    All notes have one prefix, because a vault server needs a request to list each prefix.
    """
    return f"{KEY_OWNERS}{key_id[:24]}{host_digest[:16]}{number:08}"


def person(id_digest: str, number: int) -> str:
    """Return the vault path of a note with the state of a person, who gets their keys from the playbook people."""
    return f"{PEOPLE}{id_digest[:32]}{number:012d}"


def person_name(name_digest: str, number: int) -> str:
    """Return the vault path of a note that leads from an ID, an address or a former owner to a person."""
    return f"freezes/name/{name_digest[:32]}{number:012d}"


def open_requests(host_digest: str, number: int) -> str:
    """Return the vault path of a note in the journal of a host's requests that CAs hold."""
    return f"signing/pending/{host_digest[:32]}{number:012d}"


def observed_keys(host_digest: str, number: int) -> str:
    """Return the vault path of a note in the journal of a host's certificates."""
    return f"signing/installed/{host_digest[:32]}{number:012d}"


def token_keys(host_digest: str, number: int) -> str:
    """Return the vault path of a note in the journal of a host's keys on tokens."""
    return f"signing/token/{host_digest[:32]}{number:012d}"


def shared_key_hosts(digest: str, number: int) -> str:
    """Return the vault path of a note in the journal of the hosts that have had a key on a shared HSM."""
    return f"signing/shared/{digest[:32]}{number:012d}"


def fresh_successor(key_id: str) -> str:
    """Return the vault path of the note that this successor was generated after its predecessor was banned."""
    return f"signing/fresh/{key_id}"


TOKEN_USERS = f"{SIGNING}user/"
TOKEN_USER_DIGITS = 32


def token_user(key_id: str, number: int) -> str:
    """Return the vault path of a note that names a host which has had this key on a token."""
    return f"{TOKEN_USERS}{key_id[:TOKEN_USER_DIGITS]}{number:012d}"


def owner_state(owner_digest: str, number: int) -> str:
    """Return the vault path of a report that a key owner has left or returned."""
    return f"{OWNER_STATES}{owner_digest}/{number}"


def owner_journal(name: str, number: int) -> str:
    """Return the vault path of a note in a journal about the key owners who have left."""
    return f"{OWNER_STATES}{name}{number:012d}"


def departed_key(key_id: str) -> str:
    """Return the vault path of the note that marks a key as that of an owner who has left."""
    return f"{DEPARTED_KEYS}{key_id}"


def disk_slots(host_digest: str, number: int) -> str:
    """Return the vault path of a note in the journal of a host's LUKS keyslots."""
    return f"{DISK_SLOTS}{host_digest[:32]}{number:012d}"


def observed_ca(ca_digest: str, number: int) -> str:
    """Return the vault path of a note in the journal of a CA's dates."""
    return f"signing/ca/{ca_digest[:32]}{number:012d}"


def address_hosts(address_digest: str, number: int) -> str:
    """Return the vault path of a note in the journal of an email address's hosts."""
    return f"signing/address/{address_digest[:32]}{number:012d}"


def chosen_certificate(content_digest: str, number: int) -> str:
    """Return the vault path of a certificate for all hosts of a key."""
    return f"signing/chosen/{content_digest[:32]}{number:012d}"


def hold(key_id: str, number: int) -> str:
    """Return the vault path of an entry in the history of a key's legal holds, which forbid destroying its archive."""
    return f"holds/{key_id}/{number}"


# The following objects are under destroyed/, where only the duties destroyer and migrator can create objects.


def destroyed(key_id: str) -> str:
    """Return the vault path of the object that marks a key's archive as destroyed."""
    return f"destroyed/{key_id}"


def retired_revision(key_id: str, number: int) -> str:
    """Return the vault path of the marker that an outdated set of Shamir shares of an archived key was destroyed.

    ``number`` is the version of the key's metadata that lists these shares.
    """
    return f"{RETIRED_REVISIONS}{key_id}/{number}"


def retirement_wait(decision_id: str) -> str:
    """Return the vault path of the marker that starts the waiting period before outdated secret shares are destroyed.

    ``decision_id`` identifies the recovery agents' vote to destroy them.
    """
    return f"destroyed/wait/{decision_id}"


def closed_retirement(decision_id: str) -> str:
    """Return the vault path of the marker that a vote to destroy old secret shares was executed or cancelled."""
    return f"destroyed/closed/{decision_id}"


def retirement_objection(decision_id: str) -> str:
    """Return the vault path of a recovery agent's objection to a vote to destroy outdated secret shares."""
    return f"destroyed/objection/{decision_id}"


WRITE_OFFS = "destroyed/writeoff/"


def write_off(key_id: str, sealed_key: str, number: int) -> str:
    """Return the vault path of an operator's statement that an archived key can no longer be recovered.

    ``sealed_key`` is the digest of the encrypted key.
    """
    return f"{WRITE_OFFS}{key_id}/{sealed_key}/{number}"


def decision(digest: str) -> str:
    """Return the vault path of a motion on which the recovery agents vote, such as to destroy archived keys.

    ``digest`` is the motion's ID, or the digest of one page of the list of keys that it affects.
    """
    return f"decisions/{digest}"


def decision_approval(decision_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's signed vote for a motion, such as one to destroy archived keys."""
    return f"approvals/{decision_id}/decision/{agent_id}/{number}"


def unfreeze_approval(key_id: str, freeze_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's approval to lift the block (freeze) on an archived key's recovery."""
    return f"lifts/{key_id}/{freeze_id}/{agent_id}/{number}"


def unfreeze_approvals_of(key_id: str) -> str:
    """Return the prefix of all approvals to unfreeze a key."""
    return f"lifts/{key_id}/"


#: In a deposit for an escrow agency, the object that lists what is included and what was left out.
MANIFEST = "deposits/manifest"


def merged_log(head_digest: str, number: int) -> str:
    """Return the vault path of one page of an event log that was imported from a copy of the vault.

    The copy may be an escrow agency's. ``head_digest`` is the digest of that log's last event.
    """
    return f"{MERGED_LOGS}{head_digest}/{number}"


def deposit_index(deposit_digest: str, number: int) -> str:
    """Return the vault path of one page of the list of keys and record versions that were given to an escrow agency."""
    return f"deposits/index/{deposit_digest}/{number}"


def deposit_receipt(group_digest: str, number: int) -> str:
    """Return the vault path of an escrow agency's signed receipt for a copy of the archived keys.

    ``group_digest`` is the digest of the name of the agency's group of recovery agents.
    """
    return f"deposits/{group_digest}/{number}"


def delivery(owner_digest: str, message_digest: str) -> str:
    """Return the vault path of the encrypted message that gives a key owner the password of an exported file."""
    return f"deliveries/{owner_digest}/{message_digest}"
