# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The paths of all objects in the vault (docs/formats.md). No path contains a name that a user chose.

A parameter ``number`` is the position in a series of objects, which are added but never modified.
"""

from __future__ import annotations

EVENTS = "events/"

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
    """Return the vault path of one revision of a key's archive record."""
    return f"records/{key_id}/{number}"


def key_locations(host_digest: str, number: int) -> str:
    """Return the vault path of a list of the archived keys that are expected on a host, with their locations."""
    return f"places/{host_digest}/{number}"


def sealed_key(digest: str) -> str:
    """Return the vault path of a sealed (encrypted) private key."""
    return f"sealed/{digest}"


def share(agent_id: str, digest: str) -> str:
    """Return the vault path of a recovery agent's encrypted share."""
    return f"shares/{agent_id}/{digest}"


def layered_share(agent_id: str, digest: str) -> str:
    """Return the vault path of a share with an additional layer of post-quantum encryption."""
    return f"layered/{agent_id}/{digest}"


def recovery_request(request_id: str) -> str:
    """Return the vault path of a recovery request."""
    return f"requests/{request_id}"


def letter(letter_id: str) -> str:
    """Return the vault path of a letter, which asks a recovery agent to perform one step."""
    return f"requests/letter/{letter_id}"


def mailbox(number: int) -> str:
    """Return the vault path of one version of the list of pending letters to recovery agents."""
    return f"requests/mailbox/{number:012d}"


def letter_reply(letter_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's signed reply to a letter."""
    return f"approvals/answer/{letter_id}/{agent_id}/{number}"


def approval(request_id: str, key_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of an agent's approval of a recovery request for one key."""
    return f"approvals/{request_id}/{key_id}/{agent_id}/{number}"


def handover(successor_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of the shares that a recovery agent hands over to a successor.

    It is under ``approvals/``, where an agent may create objects whose path has the agent's own ID before the number.
    """
    return f"approvals/handover/{successor_id}/{agent_id}/{number}"


def proof(agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's proof that they can still decrypt their shares."""
    return f"approvals/proof/{agent_id}/{agent_id}/{number}"


def replacement(recipient_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of the shares that an agent releases to the agent who computes replacement shares."""
    return f"approvals/replacement/{recipient_id}/{agent_id}/{number}"


def succession(successor_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of an agent's signed statement that names a successor.

    The statement contains no shares and is small, because every reader of an archive record fetches it.
    """
    return f"approvals/succession/{successor_id}/{agent_id}/{number}"


def takeover(predecessor_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a successor's signed confirmation of the shares received from a departing agent."""
    return f"approvals/takeover/{predecessor_id}/{agent_id}/{number}"


def event(number: int) -> str:
    """Return the vault path of an entry in the event log."""
    return f"{EVENTS}{number:012d}"


def signing_key(key_id: str) -> str:
    """Return the vault path of a key's entry in the register of signing keys."""
    return f"signing/{key_id}"


def freeze(key_id: str, number: int) -> str:
    """Return the vault path of a freeze, which blocks the recovery of an archived key."""
    return f"freezes/{key_id}/{number}"


# The following objects are under freezes/ and signing/, which the policies of existing vault servers already cover.


def ban(key_id: str) -> str:
    """Return the vault path of the object that marks a key as compromised."""
    return f"freezes/ban/{key_id}"


def host_state(host_digest: str, number: int) -> str:
    """Return the vault path of an object that marks a host as compromised, retired or rebuilt."""
    return f"freezes/host/{host_digest}/{number}"


def alarm(key_id: str) -> str:
    """Return the vault path of the object that records evidence that an archived key signs."""
    return f"freezes/alarm/{key_id}"


def handover_state(agent_id: str, number: int) -> str:
    """Return the vault path of an object that marks a transfer of shares to an agent as pending, declined or closed."""
    return f"freezes/successor/{agent_id}/{number}"


def agent_state(agent_id: str, number: int) -> str:
    """Return the vault path of an object that marks a recovery agent as absent, or as available again."""
    return f"freezes/agent/{agent_id}/{number}"


#: The prefixes of the objects that record certificates in use, replaced keys and revoked certificates.
KNOWN_CERTIFICATES = "signing/certificate/"
REPLACED_KEYS = "signing/replaced/"
REVOKED = "signing/revoked/"


def hold(key_id: str, number: int) -> str:
    """Return the vault path of an entry in the history of a key's legal holds."""
    return f"holds/{key_id}/{number}"


# The following objects are under destroyed/, where only the duties destroyer and migrator can create objects.


def destroyed(key_id: str) -> str:
    """Return the vault path of the object that marks a key's archive as destroyed."""
    return f"destroyed/{key_id}"


def retired_revision(key_id: str, number: int) -> str:
    """Return the vault path of the object that records that the shares of a record's revision were destroyed."""
    return f"destroyed/revision/{key_id}/{number}"


def retirement_wait(decision_id: str) -> str:
    """Return the vault path of the object that starts the waiting period before old shares are destroyed."""
    return f"destroyed/wait/{decision_id}"


def closed_retirement(decision_id: str) -> str:
    """Return the vault path of the object that marks a decision to destroy old shares as executed or cancelled."""
    return f"destroyed/closed/{decision_id}"


def retirement_objection(decision_id: str) -> str:
    """Return the vault path of a recovery agent's objection to the destruction of old shares."""
    return f"destroyed/objection/{decision_id}"


WRITE_OFFS = "destroyed/writeoff/"


def write_off(key_id: str, sealed_key: str, number: int) -> str:
    """Return the vault path of an operator's statement that a sealed key can no longer be recovered."""
    return f"{WRITE_OFFS}{key_id}/{sealed_key}/{number}"


def decision(digest: str) -> str:
    """Return the vault path of a quorum's decision (by its ID), or of one page of its targets (by its digest)."""
    return f"decisions/{digest}"


def decision_approval(decision_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's approval of a decision, such as one to destroy keys."""
    return f"approvals/{decision_id}/decision/{agent_id}/{number}"


def unfreeze_approval(key_id: str, freeze_id: str, agent_id: str, number: int) -> str:
    """Return the vault path of a recovery agent's approval to unfreeze a key."""
    return f"lifts/{key_id}/{freeze_id}/{agent_id}/{number}"


#: In a deposit for an escrow agency, the object that lists what is included and what was left out.
MANIFEST = "deposits/manifest"


def merged_log(head_digest: str, number: int) -> str:
    """Return the vault path of a page of events merged from a vault copy or deposit, by its last event's digest."""
    return f"deposits/log/{head_digest}/{number}"


def deposit_index(deposit_digest: str, number: int) -> str:
    """Return the vault path of a page of the list of record revisions in a deposit for an escrow agency."""
    return f"deposits/index/{deposit_digest}/{number}"


def deposit_receipt(group_digest: str, number: int) -> str:
    """Return the vault path of an escrow agency's receipt for a deposit of sealed keys."""
    return f"deposits/{group_digest}/{number}"


def delivery(owner_digest: str, message_digest: str) -> str:
    """Return the vault path of the encrypted message that gives a key owner the password of an exported file."""
    return f"deliveries/{owner_digest}/{message_digest}"
