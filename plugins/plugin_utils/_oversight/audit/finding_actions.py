# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give the remedies of the audit's findings their machine-readable form (``_base/remedies.py``).

The remedies of the kinds are constants, so they cannot be offered where they are worded. A remedy that is worded for
one finding has its own steps.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.fleet_audit import FindingRow
from . import finding_kinds as kinds
from .fleet_facts import Finding

#: Every remedy that allows an acceptance has these words.
_ACCEPT = "accept this finding"
_LOST_HEAD = re.compile(r"\(digest ([0-9a-f]{64})\)")


@dataclass(frozen=True)
class Part:
    """A part of a remedy, with its action. The details may name members of the finding's row, such as ``{host}``."""

    text: str
    action: str
    details: Mapping[str, str] = field(default_factory=dict)


_REPLACE = Part("generate a new key", "replace_key", {"key_id": "{key_id}"})
_ENROL = Part("run the playbook provision", "run", {"playbook": "provision"})
_RETRY = Part("Run the playbook rotate", "run", {"playbook": "rotate"})
_ARCHIVE = {"playbook": "archive"}
_ROTATE = {"playbook": "rotate", "keyops_rotate_key_ids": "{key_id}"}
_COMPROMISE = {"playbook": "compromise", "keyops_compromised_keys": "{key_id}", "keyops_reason": "REASON"}
_LOST = (Part("remove its item from keyops_keys", "remove_item", {"key": "{place}"}),)

#: By kind, the parts that its remedies can have. The remedies of all other kinds need a person's judgement.
PARTS = {
    kinds.DUAL_USAGE: (Part("Generate a separate key", "replace_key", {"key_id": "{key_id}"}),),
    kinds.NOT_ARCHIVED: (
        Part("Add it to keyops_keys", "add_item", {"host": "{host}", "key": "{place}"}),
        Part("run the playbook archive before it is lost", "run", _ARCHIVE),
        Part("Archive it with key_archive", "run", _ARCHIVE),
    ),
    kinds.ARCHIVED_KEY_SIGNS: (_REPLACE,),
    kinds.QUORUM_UNREACHABLE: (Part("Renew the agents' certificates", "renew_agent"),),
    kinds.AGENT_CERTIFICATE_EXPIRING: (
        Part("Have the agent obtain a new certificate", "renew_agent"),
        Part("Have the agent move post-quantum.pem away and run keyops-agent enrol again", "renew_agent"),
    ),
    kinds.RECEIPT_WITHOUT_RECORD: (Part("While the key still exists, archive it again", "run", _ARCHIVE),),
    kinds.HOST_NOT_AUDITED: (
        Part("Find out why the host was unreachable", "reach_host", {"host": "{host}"}),
        Part(kinds.CORRECT_VARIABLE, "correct"),
    ),
    kinds.PLACE_NOT_AUDITED: (
        Part(kinds.PLACE_NOT_AUDITED.remedy, "investigate"),
        Part(kinds.CORRECT_PATH, "correct"),
        Part(kinds.REPAIR_STATE, "investigate"),
    ),
    kinds.ARCHIVE_INCOMPLETE: (Part("archive the key again while it exists", "run", _ARCHIVE),),
    kinds.KEY_FROZEN: (_REPLACE,),
    kinds.KEY_LOST: _LOST,
    kinds.KEY_MISSING: _LOST,
    kinds.AGENTS_UNPROVEN: (
        Part("Run the playbook agents, and have the agents answer its letters", "collect_replies"),
    ),
    kinds.AGENT_UNAVAILABLE: (Part("replace the agent", "replace_agent", {"agent": "{place}"}),),
    kinds.KEY_BANNED: (Part("Run the playbook compromise with its key ID", "run", _COMPROMISE),),
    kinds.KEY_RETURNED: (Part("rotate it again by its key ID", "run", _ROTATE),),
    kinds.CERTIFICATE_REVOKED: (_RETRY,),
    kinds.CHANGE_ROLLED_BACK: (_RETRY,),
    kinds.CRL_EXPIRED: (_RETRY,),
    kinds.CRL_EXPIRING: (_RETRY,),
    kinds.DISK_KEY_STALE: (_ENROL,),
    kinds.VOLUME_UNPROTECTED: (_ENROL,),
}


def list_remedies(rows: Iterable[FindingRow], findings: Iterable[Finding]) -> Iterator[Remedy]:
    """Yield the remedies of the rows, which describe some of the ``findings``."""
    own = {finding.fingerprint: finding.remedy for finding in findings if isinstance(finding.remedy, Remedy)}
    for row in rows:
        yield own.get(row["fingerprint"], Remedy())
        kind = kinds.BY_ID[row["id"]]
        if kind not in PARTS and row["remedy"] == kind.remedy:
            yield offer(kind.remedy, "investigate")

        for part in PARTS.get(kind, ()):
            if part.text in row["remedy"]:
                details = {name: value.format_map(row) for name, value in part.details.items()}
                yield offer(part.text, part.action, **details)

        if _ACCEPT in row["remedy"]:
            yield offer(_ACCEPT, "accept_finding", id=row["id"], fingerprint=row["fingerprint"])
        if kind is kinds.LOG_WENT_BACK:
            for digest in _LOST_HEAD.findall(row["detail"]):
                yield offer("list it in keyops_known_lost_heads", "accept_lost_head", digest=digest)
