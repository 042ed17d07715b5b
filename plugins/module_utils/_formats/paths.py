# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The names of objects in the vault, stated once (docs/formats.md). No path holds a name that a user chose."""

from __future__ import annotations

EVENTS = "events/"

#: Every folder, in the order in which objects may appear: nothing comes before what it names or what forbids its use,
#: and the event of what was done comes last.
FOLDERS = (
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
    return f"records/{key_id}/{number}"


def places(host_digest: str, number: int) -> str:
    return f"places/{host_digest}/{number}"


def sealed_key(digest: str) -> str:
    return f"sealed/{digest}"


def share(agent_id: str, digest: str) -> str:
    return f"shares/{agent_id}/{digest}"


def layered_share(agent_id: str, digest: str) -> str:
    """The same share with a post-quantum layer around it."""
    return f"layered/{agent_id}/{digest}"


def request(request_id: str) -> str:
    return f"requests/{request_id}"


def letter(letter_id: str) -> str:
    return f"requests/letter/{letter_id}"


def mailbox(number: int) -> str:
    return f"requests/mailbox/{number:012d}"


def answer(letter_id: str, agent_id: str, number: int) -> str:
    return f"approvals/answer/{letter_id}/{agent_id}/{number}"


def approval(request_id: str, key_id: str, agent_id: str, number: int) -> str:
    return f"approvals/{request_id}/{key_id}/{agent_id}/{number}"


def handover(successor_id: str, agent_id: str, number: int) -> str:
    """Below ``approvals/``, where an agent may create objects that end with its own ID."""
    return f"approvals/handover/{successor_id}/{agent_id}/{number}"


def proof(agent_id: str, number: int) -> str:
    return f"approvals/proof/{agent_id}/{agent_id}/{number}"


def replacement(recipient_id: str, agent_id: str, number: int) -> str:
    return f"approvals/replacement/{recipient_id}/{agent_id}/{number}"


def succession(successor_id: str, agent_id: str, number: int) -> str:
    """Who follows whom, without any share: small, since whoever reads a record asks for it."""
    return f"approvals/succession/{successor_id}/{agent_id}/{number}"


def takeover(predecessor_id: str, agent_id: str, number: int) -> str:
    return f"approvals/takeover/{predecessor_id}/{agent_id}/{number}"


def event(number: int) -> str:
    return f"{EVENTS}{number:012d}"


def signing_key(key_id: str) -> str:
    return f"signing/{key_id}"


def freeze(key_id: str, number: int) -> str:
    return f"freezes/{key_id}/{number}"


# The following objects are under freezes/ and signing/, which the policies of existing vault servers already cover.


def ban(key_id: str) -> str:
    """This and the following are below ``freezes/``, which the policies of a vault server have always covered."""
    return f"freezes/ban/{key_id}"


def host_state(host_digest: str, number: int) -> str:
    return f"freezes/host/{host_digest}/{number}"


def alarm(key_id: str) -> str:
    return f"freezes/alarm/{key_id}"


def handover_state(agent_id: str, number: int) -> str:
    return f"freezes/successor/{agent_id}/{number}"


def agent_state(agent_id: str, number: int) -> str:
    return f"freezes/agent/{agent_id}/{number}"


#: The prefixes of the objects that record certificates in use, replaced keys and revoked certificates.
KNOWN_CERTIFICATES = "signing/certificate/"
REPLACED_KEYS = "signing/replaced/"
REVOKED = "signing/revoked/"


def hold(key_id: str, number: int) -> str:
    return f"holds/{key_id}/{number}"


# The following objects are under destroyed/, where only the duties destroyer and migrator can create objects.


def destroyed(key_id: str) -> str:
    return f"destroyed/{key_id}"


def retired_revision(key_id: str, number: int) -> str:
    """This and the following are below ``destroyed/``, where only a destroyer or a migrator can create objects."""
    return f"destroyed/revision/{key_id}/{number}"


def retirement_wait(decision_id: str) -> str:
    return f"destroyed/wait/{decision_id}"


def closed_retirement(decision_id: str) -> str:
    return f"destroyed/closed/{decision_id}"


def retirement_objection(decision_id: str) -> str:
    return f"destroyed/objection/{decision_id}"


WRITE_OFFS = "destroyed/writeoff/"


def write_off(key_id: str, sealed_key: str, number: int) -> str:
    return f"{WRITE_OFFS}{key_id}/{sealed_key}/{number}"


def decision(digest: str) -> str:
    """A decision by its ID, and each page of its targets by its digest."""
    return f"decisions/{digest}"


def decision_approval(decision_id: str, agent_id: str, number: int) -> str:
    return f"approvals/{decision_id}/decision/{agent_id}/{number}"


def lift(key_id: str, freeze_id: str, agent_id: str, number: int) -> str:
    return f"lifts/{key_id}/{freeze_id}/{agent_id}/{number}"


#: In a deposit for an escrow agency: what it holds, and what was left out.
MANIFEST = "deposits/manifest"


def merged_log(head_digest: str, number: int) -> str:
    """The events of a copy of the vault, or of a deposit, that ended with this one."""
    return f"deposits/log/{head_digest}/{number}"


def deposit_index(deposit_digest: str, number: int) -> str:
    return f"deposits/index/{deposit_digest}/{number}"


def deposit_receipt(group_digest: str, number: int) -> str:
    return f"deposits/{group_digest}/{number}"


def delivery(owner_digest: str, message_digest: str) -> str:
    return f"deliveries/{owner_digest}/{message_digest}"
