# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The list of what an incident has left open: after a ban, a departure or a retirement.

- Each known copy, certificate and ``crl_file`` has its own obligation. It is listed until evidence closes it, or a
  waiver that the operator names, such as ``revoked_by_hand``.
- unfinished_incidents.py derives the obligations that the vault shows. The status lists those. An incident's playbook
  lists them too, and adds what its search and the CAs have reported.
- An obligation fails the run of its incident, unless its kind is declared here to only warn.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable
from dataclasses import dataclass

from ....module_utils._base import remedies
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from .unexpired_certificates import Certificate


class Kind(enum.Enum):
    """What remains to be done. The values are part of the fingerprints of the audit's findings."""

    # The vault shows these.
    REPLACE_STOLEN_KEY = "replace stolen key"
    CONFIRM_REPLACEMENT = "confirm replacement"
    REVOKE_STOLEN_KEY = "revoke stolen key"
    REPLACE_AGENT = "replace agent"
    REBUILD_HOST = "rebuild host"
    REVOKE_RETIRED_KEY = "revoke retired key"
    FINISH_RETIREMENT = "finish retirement"
    FINISH_DEPARTURE = "finish departure"

    # Only the run of an incident finds these.
    IDENTIFY_STOLEN_KEY = "identify stolen key"
    SEARCH_HOST = "search host"
    READ_KEY = "read key"
    DECLARE_KEY_FILE = "declare key file"
    RUN_OWN_PLAY = "run own play"
    FINISH_REPLACEMENT = "finish replacement"
    REMOVE_COPY = "remove copy"
    RESTORE_CA_RECORDS = "restore CA records"
    DECLARE_CRL_FILE = "declare crl_file"
    UPDATE_CRL_FILE = "update crl_file"
    CHECK_CRL_FILE = "check crl_file"
    CHECK_RECORD = "check record"
    CHECK_UNSEARCHED_HOST = "check unsearched host"

    @property
    def only_warns(self) -> bool:
        """Whether a run passes with it, because nothing shows that a stolen key is in use or accepted."""
        return self in (Kind.CHECK_CRL_FILE, Kind.CHECK_RECORD, Kind.CHECK_UNSEARCHED_HOST)

    @property
    def is_for_own_plays(self) -> bool:
        """Whether a later play of the user can close it, such as the one that declares the key."""
        return self in (Kind.RUN_OWN_PLAY, Kind.DECLARE_KEY_FILE, Kind.DECLARE_CRL_FILE, Kind.UPDATE_CRL_FILE)


@dataclass(frozen=True)
class Obligation:
    """One thing that an incident still requires. The members that do not apply to its subject are empty.

    Attributes:
        location: The key's location on the host, or the path of a CA's records.
        person: The name of the recovery agent, or of the owner who has left.
        certificate: The certificate to revoke.
        cause: What is wrong, if the remedy does not begin with that. Each obligation that only warns has one.
        remedy: What the incident's playbook tells the operator to do. Several obligations may share it. The vault's
            obligations have none until a run gives them one: the status words its own, with a command.
        is_host_trusted: False if the retired host was compromised, so that no run may contact it.
        is_from_list: The playbook people has begun the work, and continues it.
    """

    kind: Kind
    host: str = ""
    key_id: str = ""
    location: str = ""
    person: str = ""
    certificate: Certificate | None = None
    cause: str = ""
    remedy: Remedy = remedies.NONE
    is_host_trusted: bool = True
    is_from_list: bool = False

    def describe(self) -> str:
        """Return its line in a report."""
        return f"{self.cause}. {self.remedy}" if self.cause else self.remedy.text


def list_left(obligations: Iterable[Obligation]) -> list[str]:
    """Return the result ``left``, for which a playbook fails: each remedy once, in order."""
    return list(dict.fromkeys(item.describe() for item in obligations if not item.kind.only_warns))


def list_checks(obligations: Iterable[Obligation]) -> list[str]:
    """Return the report's lines for the obligations that do not fail the run."""
    return list(dict.fromkeys(item.describe() for item in obligations if item.kind.only_warns))


def list_messages(obligations: Iterable[Obligation]) -> list[Message]:
    """Return a message for each obligation that does not fail the run."""
    listed = []
    for item in obligations:
        if item.kind is Kind.CHECK_CRL_FILE:
            listed.append(Message("crl-file-lacks-revocation", item.cause, item.remedy, item.location, item.key_id))
        elif item.kind is Kind.CHECK_RECORD:
            listed.append(Message("incident-record-open", item.cause, item.remedy, item.location, item.key_id))
        elif item.kind is Kind.CHECK_UNSEARCHED_HOST:
            listed.append(Message("key-holder-not-searched", item.cause, item.remedy, item.location, item.key_id))
    return listed


def allow_later_plays(obligations: Iterable[Obligation]) -> bool:
    """Return whether the user's later plays can do all the work for which the run fails."""
    return all(item.kind.only_warns or item.kind.is_for_own_plays for item in obligations)
