# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The list of what an incident has left open: after a ban, a departure or a retirement.

- Each known copy, certificate and ``crl_file`` has its own obligation. It is listed until evidence closes it, or a
  waiver that the operator names, such as ``revoked_by_hand``.
- unfinished_incidents.py derives the obligations that the vault shows. The status lists those. An incident's playbook
  lists them too, and adds what its search and the CAs have reported.
- Every obligation fails the run of its incident. Where no remedy may be possible, it does so as a problem of the
  catalogue, which the operator can accept.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from ....module_utils._base import messages, remedies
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
    LOCATE_STOLEN_KEY = "locate stolen key"
    DENY_REQUEST = "deny request"
    UPDATE_CRL_FILE = "update crl_file"

    # Only the run of an incident finds these.
    IDENTIFY_STOLEN_KEY = "identify stolen key"
    SEARCH_HOST = "search host"
    READ_KEY = "read key"
    DECLARE_KEY_FILE = "declare key file"
    RUN_OWN_PLAY = "run own play"
    FINISH_REPLACEMENT = "finish replacement"
    REMOVE_COPY = "remove copy"
    DECLARE_CRL_FILE = "declare crl_file"

    # These are problems of the catalogue.
    UPDATE_FOREIGN_CRL = "update foreign CRL"
    PUBLISH_CRL = "publish CRL"
    SEARCH_TOKEN = "search token"  # noqa: S105 - it is no secret
    REPLACE_CERTIFICATES = "replace certificates"
    CHECK_UNKNOWN_HOST = "check unknown host"
    RESTORE_CA_RECORDS = "restore CA records"
    CHECK_VAULT = "check vault"
    COVER_OTHER_VAULT = "cover other vault"

    @property
    def is_for_own_plays(self) -> bool:
        """Whether a later play of the user can close it, such as the one that declares the key."""
        return self in (Kind.RUN_OWN_PLAY, Kind.DECLARE_KEY_FILE, Kind.DECLARE_CRL_FILE, Kind.UPDATE_CRL_FILE)


@dataclass(frozen=True)
class Obligation:
    """One thing that an incident still requires. The members that do not apply to its subject are empty.

    Attributes:
        location: The key's location on the host, the path of a CA's records, or the URL of a CRL.
        person: The name of the recovery agent, or of the owner who has left.
        certificate: The certificate to revoke.
        request: The CA's reference of the request to deny.
        cause: What is wrong, if the remedy does not begin with that. Each one that can be accepted has it.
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
    request: str = ""
    cause: str = ""
    remedy: Remedy = remedies.NONE
    is_host_trusted: bool = True
    is_from_list: bool = False

    def describe(self) -> str:
        """Return its line in a report."""
        return f"{self.cause}. {self.remedy}" if self.cause else self.remedy.text


#: Each gets the cause and the remedy.
_PROBLEMS: Mapping[Kind, Callable[[str, Remedy], Message]] = {
    Kind.UPDATE_FOREIGN_CRL: lambda cause, remedy: Message("crl-file-lacks-revocation", cause, remedy),
    Kind.PUBLISH_CRL: lambda cause, remedy: Message("stale-published-crl", cause, remedy),
    Kind.SEARCH_TOKEN: lambda cause, remedy: Message("key-left-on-token", cause, remedy),
    Kind.REPLACE_CERTIFICATES: lambda cause, remedy: Message("certificates-from-stolen-ca", cause, remedy),
    Kind.CHECK_UNKNOWN_HOST: lambda cause, remedy: Message("key-holder-not-searched", cause, remedy),
    Kind.RESTORE_CA_RECORDS: lambda cause, remedy: Message("restarted-ca-records", cause, remedy),
    Kind.CHECK_VAULT: lambda cause, remedy: Message("no-key-of-host-known", cause, remedy),
    Kind.COVER_OTHER_VAULT: lambda cause, remedy: Message("other-vault-not-covered", cause, remedy),
}


def list_left(obligations: Iterable[Obligation]) -> list[str]:
    """Return the result ``left``, for which a playbook's last task fails: each remedy once.

    Revocations come first, because a thief can use a certificate until then.
    """
    left = [item for item in obligations if item.kind not in _PROBLEMS]
    return _describe_all(sorted(left, key=lambda item: item.kind is not Kind.REVOKE_STOLEN_KEY))


def list_problems(obligations: Iterable[Obligation]) -> list[Message]:
    """Return the messages of the obligations that ``left`` omits."""
    return [_build_problem(item) for item in obligations if item.kind in _PROBLEMS]


def list_open(obligations: Iterable[Obligation]) -> list[str]:
    """Return the report's lines for all obligations that fail the run."""
    return _describe_all(item for item in obligations if not _is_accepted(item))


def list_accepted(obligations: Iterable[Obligation]) -> list[str]:
    """Return the report's lines for the obligations that the operator has accepted."""
    return _describe_all(filter(_is_accepted, obligations))


def list_predicted(obligations: Iterable[Obligation]) -> list[str]:
    """Return the lines for check mode: only those obligations that a real run would not close by itself."""
    lasting = (*_PROBLEMS, Kind.LOCATE_STOLEN_KEY, Kind.DENY_REQUEST)
    return list_open(item for item in obligations if item.kind in lasting)


def allow_later_plays(obligations: Iterable[Obligation]) -> bool:
    """Return whether the user's later plays can do all the work for which a task fails."""
    return all(item.kind in _PROBLEMS or item.kind.is_for_own_plays for item in obligations)


def _describe_all(obligations: Iterable[Obligation]) -> list[str]:
    return list(dict.fromkeys(item.describe() for item in obligations))


def _is_accepted(item: Obligation) -> bool:
    return item.kind in _PROBLEMS and messages.is_accepted(_build_problem(item))


def _build_problem(item: Obligation) -> Message:
    """Return an obligation's message. Its place includes the host, because the controller reports it."""
    place = ":".join(filter(None, (item.host, item.location)))
    return replace(_PROBLEMS[item.kind](item.cause, item.remedy), place=place, key_id=item.key_id)
