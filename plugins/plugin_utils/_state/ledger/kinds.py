# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The catalogue of all kinds of objects in the vault.

Every path that paths.py builds has exactly one kind. test_kinds.py checks that, and that the policies of a vault server
and docs/formats.md agree with the catalogue. merge.py processes the kinds in the order of ``KINDS``.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property

from . import risks

#: The placeholders in a kind's path. ``<number>`` is part of a single object's name.
_PLACEHOLDERS = {
    "<id>": "[0-9a-f]{64}",
    "<id32>": "[0-9a-f]{32}",
    "<id40>": "[0-9a-f]{40}",
    "<id48>": "[0-9a-f]{48}",
    "<id or 0>": "(?:[0-9a-f]{64}|0)",
    "<number>": "[1-9][0-9]{0,11}",
    "<n>": "[1-9][0-9]{0,11}",
    "<n8>": "(?!0{8})[0-9]{8}",
    "<n12>": "(?!0{12})[0-9]{12}",
}
#: The placeholders for the position in a series, each with the number of digits to which it is padded.
_POSITIONS = {"<n>": 0, "<n8>": 8, "<n12>": 12}

_MIGRATORS = frozenset({"migrator"})
_AGENTS = _MIGRATORS | {"agent"}
_ARCHIVERS = _MIGRATORS | {"archiver"}
_OBSERVERS = _ARCHIVERS | {"auditor"}
_REQUESTERS = _MIGRATORS | {"restorer"}
_DESTROYERS = _MIGRATORS | {"destroyer"}
_ALL_DUTIES = _AGENTS | _OBSERVERS | _REQUESTERS | _DESTROYERS


class Damage(Enum):
    """How to treat an object that cannot be parsed or verified."""

    RESTRICTS = auto()  # it forbids whatever a valid one could forbid
    IGNORED = auto()  # it counts for nothing
    REPORTED = auto()  # it counts for nothing, and the task that needs it names it
    EMPTIES = auto()  # its journal has no entries until the next write
    UNREAD = auto()  # no reader parses the content


class Merge(Enum):
    """How a merge restores objects that only the vault's copy has. merge.py has a function for each rule."""

    ADD = auto()  # under the same name, unless that is taken
    UNION = auto()  # every note counts, so the missing ones are appended
    LATEST = auto()  # the last note applies, and a note that the vault has received since is later
    JOURNAL = auto()  # as LATEST, for each entry of the table
    REPEAT = auto()  # only named: it may have been completed or withdrawn, so the operator starts again
    LOCAL = auto()  # only named: it is true only of the vault that has it
    # Rules for particular kinds:
    CIPHERTEXT = auto()
    DEPOSIT_INDEX = auto()
    DESTRUCTION = auto()
    FREEZE = auto()
    HOLD = auto()
    HOST_STATE = auto()
    LOCATIONS = auto()
    LOG = auto()
    OWNER_STATE = auto()
    RETIREMENT = auto()
    REVISION = auto()
    STATEMENT = auto()


@dataclass(frozen=True)
class Kind:
    """One kind of object.

    Attributes:
        name: That of its function in paths.py, if it has its own. vault_merge returns it, so it must not change.
        noun: What messages call it. For an incident, the key, certificate, host or owner follows.
        format: The name of its format, without the version. Empty for DER.
        writers: The duties that a vault server allows to create it.
        risk: What a wrong one can cause.
        is_signed: Whether it always has a signature that readers can verify.
        from_any_copy: Whether it is merged even from an untrusted copy, because it is verified or harmless.
        is_incident: Whether a merge reports each note in a line of its own.
    """

    name: str
    noun: str
    path: str
    format: str
    writers: frozenset[str]
    damage: Damage
    merge: Merge
    risk: risks.Risk
    is_signed: bool = False
    from_any_copy: bool = False
    is_incident: bool = False

    @property
    def prefix(self) -> str:
        """The longest prefix under which all objects of this kind are listed. Other kinds may share it."""
        constant = self.path.partition("<")[0]
        return constant[: constant.rindex("/") + 1]

    @property
    def is_series(self) -> bool:
        """Whether the objects form series that are numbered from 1."""
        return self.path.endswith(tuple(_POSITIONS))

    def matches(self, path: str) -> bool:
        """Return whether the object at a path is of this kind."""
        return self._pattern.fullmatch(path) is not None

    def split(self, path: str) -> tuple[str, int]:
        """Return what all paths of an object's series begin with, and the object's number."""
        start = len(path) - self._digits if self._digits else path.rindex("/") + 1
        return path[:start], int(path[start:])

    def join(self, series: str, number: int) -> str:
        """Return the path of an object in a series. This is the inverse of ``split``."""
        return series + str(number).zfill(self._digits)

    @cached_property
    def _digits(self) -> int:
        return _POSITIONS[self.path[self.path.rindex("<") :]]

    @cached_property
    def _pattern(self) -> re.Pattern[str]:
        return re.compile(re.sub("<.*?>", lambda match: _PLACEHOLDERS[match[0]], self.path))


KINDS = (
    # What forbids a use comes first, so that an interrupted merge never leaves an archive without it.
    Kind(
        "decision_approval",
        "approval of a decision",
        "approvals/<id>/decision/<id>/<n>",
        "keyops-decision-approval",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "hold",
        "hold",
        "holds/<id>/<n>",
        "keyops-hold",
        _REQUESTERS,
        Damage.RESTRICTS,
        Merge.HOLD,
        risks.HOLD,
        from_any_copy=True,
    ),
    Kind(
        "destroyed",
        "mark of destruction",
        "destroyed/<id>",
        "keyops-destroyed",
        _DESTROYERS,
        Damage.RESTRICTS,
        Merge.DESTRUCTION,
        risks.DESTRUCTION,
        from_any_copy=True,
    ),
    Kind(
        "retired_revision",
        "mark of a retired revision",
        "destroyed/revision/<id>/<number>",
        "keyops-retired-revision",
        _DESTROYERS,
        Damage.RESTRICTS,
        Merge.RETIREMENT,
        risks.DESTRUCTION,
    ),
    Kind(
        "closed_retirement",
        "end of a waiting period",
        "destroyed/closed/<id>",
        "keyops-retirement-closed",
        _DESTROYERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.HOLD,
    ),
    Kind(
        "retirement_objection",
        "objection",
        "destroyed/objection/<id>",
        "keyops-objection",
        _DESTROYERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.HOLD,
    ),
    Kind(
        "signing_key",
        "entry of the signing register",
        "signing/<id>",
        "keyops-signing-key",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.FREEZE,
        is_signed=True,
    ),
    Kind(
        "known_certificate",
        "certificate",
        "signing/certificate/<id>",
        "keyops-certificate",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.CERTIFICATE,
    ),
    Kind(
        "ban",
        "ban of key",
        "freezes/ban/<id>",
        "keyops-ban",
        _ARCHIVERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.BAN,
        is_incident=True,
    ),
    Kind(
        "freeze",
        "freeze of key",
        "freezes/<id>/<n>",
        "keyops-freeze",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.FREEZE,
        risks.FREEZE,
        is_incident=True,
    ),
    Kind(
        "alarm",
        "alarm about key",
        "freezes/alarm/<id>",
        "keyops-alarm",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.FREEZE,
        is_incident=True,
    ),
    Kind(
        "revocation",
        "revocation of certificate",
        "signing/revoked/<id>",
        "keyops-revocation",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.REVOCATION,
        is_incident=True,
    ),
    Kind(
        "reported_revocation",
        "issuer's report of the revocation of certificate",
        "signing/reported/<id>",
        "keyops-reported-revocation",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.REPORTED_REVOCATION,
        is_incident=True,
    ),
    Kind(
        "affected_ca",
        "note about the banned or revoked CA",
        "signing/affected/<id>",
        "keyops-affected-ca",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.REVOKED_CA,
        is_incident=True,
    ),
    Kind(
        "tainted_ca",
        "revocation for compromise of CA key",
        "signing/tainted/<id>",
        "keyops-tainted-ca",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.ADD,
        risks.REVOKED_CA,
        is_incident=True,
    ),
    Kind(
        "departed_key",
        "departure of the owner of key",
        "freezes/departed/<id>",
        "keyops-departed-key",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.OWNER,
        is_incident=True,
    ),
    Kind(
        "owner_journal",
        "list of unfinished departures",
        "freezes/owner/unfinished<n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.OWNER,
    ),
    Kind(
        "owner_steps",
        "list of departures with open steps",
        "freezes/owner/steps<n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.OWNER,
    ),
    Kind(
        "owner_state",
        "owner",
        "freezes/owner/<id>/<n>",
        "keyops-owner-state",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.OWNER_STATE,
        risks.OWNER,
        is_incident=True,
    ),
    Kind(
        "host_state",
        "host",
        "freezes/host/<id>/<n>",
        "keyops-host-state",
        _MIGRATORS,
        Damage.RESTRICTS,
        Merge.HOST_STATE,
        risks.HOST_STATE,
        is_incident=True,
    ),
    Kind(
        "agent_state",
        "state of an agent",
        "freezes/agent/<id>/<n>",
        "keyops-agent-state",
        _OBSERVERS,
        Damage.RESTRICTS,
        Merge.UNION,
        risks.AGENT_STATE,
    ),
    Kind(
        "disk_request",
        "note of a request for a disk key",
        "requests/disk/<id>/<n>",
        "keyops-disk-request",
        _REQUESTERS,
        Damage.RESTRICTS,
        Merge.UNION,
        risks.DISK,
        from_any_copy=True,
    ),
    # Archives. A record follows the objects that it names.
    Kind("sealed_key", "sealed key", "sealed/<id>", "", _ARCHIVERS, Damage.REPORTED, Merge.CIPHERTEXT, risks.ARCHIVE),
    Kind("share", "share", "shares/<id>/<id>", "", _ARCHIVERS, Damage.REPORTED, Merge.CIPHERTEXT, risks.ARCHIVE),
    Kind(
        "layered_share",
        "share with the post-quantum layer",
        "layered/<id>/<id>",
        "",
        _ARCHIVERS,
        Damage.REPORTED,
        Merge.CIPHERTEXT,
        risks.ARCHIVE,
    ),
    Kind(
        "record",
        "revision",
        "records/<id>/<n>",
        "keyops-record",
        _ARCHIVERS,
        Damage.REPORTED,
        Merge.REVISION,
        risks.ARCHIVE,
    ),
    Kind(
        "write_off",
        "write-off",
        "destroyed/writeoff/<id>/<id or 0>/<n>",
        "keyops-write-off",
        _DESTROYERS,
        Damage.IGNORED,
        Merge.LATEST,
        risks.WRITE_OFF,
    ),
    # The agents' other statements follow the revisions that they name.
    Kind(
        "handover",
        "handover",
        "approvals/handover/<id>/<id>/<n>",
        "keyops-handover",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "replacement",
        "release of shares",
        "approvals/replacement/<id>/<id>/<n>",
        "keyops-handover",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "succession",
        "succession",
        "approvals/succession/<id>/<id>/<n>",
        "keyops-handover",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "takeover",
        "takeover",
        "approvals/takeover/<id>/<id>/<n>",
        "keyops-takeover",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "proof",
        "proof",
        "approvals/proof/<id>/<id>/<n>",
        "keyops-proof",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "approval",
        "approval of a recovery",
        "approvals/<id>/<id>/<id>/<n>",
        "keyops-approval",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "unfreeze_approval",
        "unfreeze approval",
        "lifts/<id>/<id>/<id>/<n>",
        "keyops-lift",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "letter_reply",
        "reply",
        "approvals/answer/<id>/<id>/<n>",
        "keyops-answer",
        _AGENTS,
        Damage.IGNORED,
        Merge.STATEMENT,
        risks.STATEMENT,
        is_signed=True,
        from_any_copy=True,
    ),
    Kind(
        "handover_state",
        "state of a handover",
        "freezes/successor/<id>/<n>",
        "keyops-handover-state",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.LATEST,
        risks.AGENT_STATE,
    ),
    Kind(
        "recovery_group",
        "recorded recovery group",
        "destroyed/group/<id>/<n>",
        "keyops-group",
        _DESTROYERS,
        Damage.IGNORED,
        Merge.LATEST,
        risks.GROUP,
    ),
    # What hosts have. An index precedes the notes to which it leads.
    Kind(
        "key_holder",
        "holder of a key",
        "places/holder/<id>/<n>",
        "keyops-holder",
        _ARCHIVERS,
        Damage.IGNORED,
        Merge.UNION,
        risks.LOCATION,
    ),
    Kind(
        "key_locations",
        "note of key locations",
        "places/<id>/<n>",
        "keyops-places",
        _ARCHIVERS,
        Damage.IGNORED,
        Merge.LOCATIONS,
        risks.LOCATION,
    ),
    Kind(
        "item_descriptions",
        "list of a host's items",
        "places/items/<id>/<n>",
        "keyops-journal",
        _ARCHIVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.DESCRIPTION,
    ),
    Kind(
        "file_form",
        "form of a key's file",
        "places/form/<id>/<n>",
        "keyops-file-form",
        _ARCHIVERS,
        Damage.IGNORED,
        Merge.LATEST,
        risks.FILE_FORM,
    ),
    Kind(
        "token_user",
        "user of a key on a token",
        "signing/user/<id32><n12>",
        "keyops-token-user",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.UNION,
        risks.SHARED_KEY,
    ),
    Kind(
        "shared_key_hosts",
        "list of a shared key's hosts",
        "signing/shared/<id32><n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.SHARED_KEY,
    ),
    Kind(
        "token_keys",
        "list of keys on tokens or without certificates",
        "signing/token/<id32><n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.SHARED_KEY,
    ),
    Kind(
        "address_hosts",
        "list of an address's hosts",
        "signing/address/<id32><n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.OBSERVATION,
    ),
    Kind(
        "observed_keys",
        "list of installed certificates",
        "signing/installed/<id32><n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.OBSERVATION,
    ),
    Kind(
        "withheld_revocations",
        "list of revocations that are on no CRL",
        "signing/ca/withheld<n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.OBSERVATION,
    ),
    Kind(
        "open_requests",
        "list of requests that CAs hold",
        "signing/pending/<id32><n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.OBSERVATION,
    ),
    Kind(
        "observed_ca",
        "dates of a CA",
        "signing/ca/<id32><n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.CA_COPY,
    ),
    Kind(
        "delivered_cas",
        "CAs of delivered certificates",
        "signing/ca/delivered<n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.CA_COPY,
    ),
    Kind(
        "pki_engines",
        "list of PKI engines",
        "signing/ca/engines<n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.OBSERVATION,
    ),
    Kind(
        "disk_slots",
        "list of keyslots",
        "freezes/disk/<id32><n12>",
        "keyops-journal",
        _OBSERVERS,
        Damage.EMPTIES,
        Merge.JOURNAL,
        risks.DISK,
    ),
    Kind(
        "key_owner",
        "owner of a key",
        "signing/owner/<id40><n8>",
        "keyops-key-owner",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.LATEST,
        risks.OWNER,
    ),
    Kind(
        "person_name",
        "name of a person",
        "freezes/name/<id32><n12>",
        "keyops-person-name",
        _OBSERVERS,
        Damage.REPORTED,
        Merge.UNION,
        risks.PERSON_NAME,
    ),
    Kind(
        "person",
        "state of a person",
        "signing/person/<id32><n12>",
        "keyops-person",
        _ARCHIVERS,
        Damage.REPORTED,
        Merge.LATEST,
        risks.PERSON,
    ),
    Kind(
        "chosen_certificate",
        "certificate of a shared key",
        "signing/chosen/<id32><n12>",
        "keyops-chosen-certificate",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.LATEST,
        risks.ISSUANCE,
    ),
    Kind(
        "managed_key",
        "provisioned key",
        "signing/managed/<id>/<id48>",
        "keyops-managed",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.OBSERVATION,
    ),
    Kind(
        "replaced_key",
        "rotation",
        "signing/replaced/<id40>",
        "keyops-replacement",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.SHARED_KEY,
    ),
    Kind(
        "fresh_successor",
        "successor of a banned key",
        "signing/fresh/<id>",
        "keyops-fresh-successor",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.SHARED_KEY,
    ),
    Kind(
        "certificate_issuer",
        "issuer of a certificate",
        "signing/issuer/<id>",
        "keyops-certificate-issuer",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.ISSUANCE,
    ),
    Kind(
        "ca_chain",
        "chain of a CA",
        "signing/chain/<id>",
        "keyops-ca-chain",
        _OBSERVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.CERTIFICATE,
    ),
    # What has left the vault.
    Kind(
        "delivery",
        "password of an export",
        "deliveries/<id>/<id>",
        "keyops-delivery",
        _ARCHIVERS,
        Damage.IGNORED,
        Merge.ADD,
        risks.DELIVERY,
    ),
    Kind(
        "deposit_index",
        "index of a deposit",
        "deposits/index/<id>/<number>",
        "keyops-deposit-index",
        _MIGRATORS,
        Damage.IGNORED,
        Merge.DEPOSIT_INDEX,
        risks.COPY,
    ),
    Kind(
        "deposit_receipt",
        "receipt of a deposit",
        "deposits/<id>/<n>",
        "keyops-deposit-receipt",
        _MIGRATORS,
        Damage.IGNORED,
        Merge.LATEST,
        risks.STATEMENT,
        is_signed=True,
    ),
    # Work in progress.
    Kind(
        "recovery_request",
        "recovery request",
        "requests/<id>",
        "keyops-request",
        _REQUESTERS,
        Damage.REPORTED,
        Merge.REPEAT,
        risks.REQUEST,
        is_signed=True,
    ),
    Kind(
        "decision",
        "decision or its list of keys",
        "decisions/<id>",
        "keyops-decision",
        _REQUESTERS,
        Damage.REPORTED,
        Merge.REPEAT,
        risks.REQUEST,
        is_signed=True,
    ),
    Kind(
        "letter",
        "letter",
        "requests/letter/<id>",
        "keyops-letter",
        _REQUESTERS,
        Damage.IGNORED,
        Merge.REPEAT,
        risks.REQUEST,
    ),
    Kind(
        "mailbox",
        "list of pending letters",
        "requests/mailbox/<n12>",
        "keyops-mailbox",
        _REQUESTERS,
        Damage.IGNORED,
        Merge.REPEAT,
        risks.REQUEST,
    ),
    Kind(
        "retirement_wait",
        "waiting period",
        "destroyed/wait/<id>",
        "keyops-retirement-wait",
        _DESTROYERS,
        Damage.RESTRICTS,
        Merge.REPEAT,
        risks.WAIT,
    ),
    # What a vault states about its own content.
    Kind(
        "location_summary",
        "summary of key locations",
        "places/summary/<id>/<n>",
        "keyops-places-summary",
        _ARCHIVERS,
        Damage.IGNORED,
        Merge.LOCAL,
        risks.LOCATION,
    ),
    Kind(
        "indexed_hosts",
        "list of indexed hosts",
        "places/indexed/<n>",
        "keyops-indexed-hosts",
        _ARCHIVERS,
        Damage.IGNORED,
        Merge.LOCAL,
        risks.LOCATION,
    ),
    Kind(
        "alarms_complete",
        "mark that all alarms have notes",
        "freezes/alarm/0",
        "keyops-alarm",
        _OBSERVERS,
        Damage.UNREAD,
        Merge.LOCAL,
        risks.FREEZE,
    ),
    Kind(
        "manifest",
        "manifest of a deposit",
        "deposits/manifest",
        "keyops-deposit",
        _MIGRATORS,
        Damage.REPORTED,
        Merge.LOCAL,
        risks.STATEMENT,
        is_signed=True,
    ),
    # The log.
    Kind(
        "merged_log",
        "part of a merged log",
        "deposits/log/<id>/<number>",
        "keyops-merged-log",
        _MIGRATORS,
        Damage.UNREAD,
        Merge.ADD,
        risks.COPY,
    ),
    Kind(
        "event",
        "event",
        "events/<n12>",
        "keyops-event",
        _ALL_DUTIES,
        Damage.REPORTED,
        Merge.LOG,
        risks.EVENT,
        from_any_copy=True,
    ),
)


def find(path: str) -> Kind | None:
    """Return the kind of the object at a path, or None if this release writes no such object."""
    return next((kind for kind in KINDS if kind.matches(path)), None)


def list_prefixes_below(prefix: str) -> tuple[str, ...]:
    """Return the longer prefixes whose objects a listing of this prefix includes."""
    return tuple(kind.prefix for kind in KINDS if kind.prefix.startswith(prefix) and kind.prefix != prefix)
