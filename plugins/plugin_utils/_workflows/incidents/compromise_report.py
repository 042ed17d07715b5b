# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the lines of the report about a compromise."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.fs import safe_files
from ....module_utils._pki.keys.identity import KEY_ID_BY_HAND
from ....module_utils._protocol._people_keys import WORK_DIRECTORY
from ..._custody.archive import age_identities
from ..._custody.recoverability.assessment import Recoverability
from ..._custody.recoverability.survey import Survey
from ..._oversight.host_survey.survey import IdentifiedKey, NotSearched
from ..._state.ledger import obligations
from ..._state.ledger.commands import format_option, format_owner_option
from ..._state.ledger.obligations import Obligation
from . import stolen_disk_keys
from .revocations import RevocationStatus
from .stolen_copies import FleetCopies

#: A heading and its lines.
Section = tuple[str, Sequence[str]]
#: The last step of a compromise whose search could not identify or read everything.
CHECK_BY_HAND = (
    "Look at what was not checked. If a file there holds a stolen key, find out what uses it, then replace or "
    "delete it."
)
NOTHING = "Nothing."
#: The headings of the sections that may have a line for every host of the inventory.
FAILURES = "Failures"
NOT_REACHED = "Hosts not reached"
LEFT_OUT = "Hosts outside --limit or keyops_hosts, not searched"
_MAX_SHOWN_HOSTS = 10
_RECIPIENT_PREFIX_LENGTH = 24
_REPORT_PREFIX = b"Reason:\n"
_MAX_REPORT_SIZE = 256 * 1024 * 1024

_RECOVERABLE = (
    "It stays recoverable, but hosts do not keep it once it is replaced; to decrypt old data, run the playbook request "
    "with {host_option} {key_option} {owner_option} -e keyops_reason=REASON"
)
_OUTSIDE_LIVE_FILE = (
    ", and keep it out of the identity file by running recover with "
    """-e '{"keyops_recover_into": {"folder": "/run/old-identity"}}'"""
)


def check_destination(path: str) -> None:
    """Check that the report about a key compromise can be written to this path.

    Raise an error if a nonempty file there is not such a report, so that a typo cannot overwrite a key.
    """
    safe_files.check_target(path)
    existing = safe_files.read_existing(path, _MAX_REPORT_SIZE)
    if existing is not None and existing.content and not existing.content.startswith(_REPORT_PREFIX):
        raise OptionError(f"dest: {path} exists and is not the report of a compromise; choose another path")


def format_sections(sections: Iterable[Section]) -> list[str]:
    """Return the lines of a report, without its empty sections. They are escaped, because hosts supply some text."""
    report = []
    for heading, lines in sections:
        if not lines:
            continue
        report.append(escape_controls(f"{heading}:"))
        for line in lines:
            report.append(escape_controls(f"  {line}"))
    return report


def list_closing_sections(still_open: Sequence[Obligation], advice: Sequence[str], check_mode: bool) -> list[Section]:
    """Return the last sections of a report. "Left to do" has exactly what fails the run."""
    if check_mode:
        return [("Would be left to do, among other things", obligations.list_predicted(still_open))]
    return [
        ("Advice, which this run cannot check", advice),
        ("Accepted in keyops_audit_accepted", obligations.list_accepted(still_open)),
        ("Left to do", obligations.list_open(still_open) or [NOTHING]),
    ]


def shorten_host_lists(sections: Iterable[Section], hint: str) -> Iterator[Section]:
    """Yield the sections for the screen, with long lists of hosts cut and counted. ``hint`` says where all are."""
    for heading, lines in sections:
        omitted = len(lines) - _MAX_SHOWN_HOSTS
        if heading in (FAILURES, NOT_REACHED, LEFT_OUT) and omitted > 0:
            yield heading, [*lines[:_MAX_SHOWN_HOSTS], f"({omitted} more; {hint})"]
        else:
            yield heading, lines


def describe_exposure(survey: Survey, key_ids: Collection[str]) -> Iterator[str]:
    """Yield a report line for each stolen key that describes what the thief can do with it.

    ``survey`` tells which keys are archived, and whether they can still be recovered.
    """
    for key_id in sorted(key_ids):
        assessed = survey.keys.get(key_id)
        if assessed is None or not assessed.key.revisions:
            yield f"key {key_id[:16]}: not archived. The thief can do whatever its certificates allow."
            continue

        record = assessed.key.revisions[-1]
        if assessed.key.disk_record:
            exposure = stolen_disk_keys.describe_exposure(survey, key_id)
            yield f"disk key {key_id[:16]} ({record.host}:{record.place}): {exposure}"
            continue
        recoverability = _describe_recovery(assessed)
        yield (
            f"key {key_id[:16]} of {record.key_owner} ({record.host}:{record.place}): the thief can decrypt all data "
            f"that was ever encrypted to it, backups included. Encrypt that data again. {recoverability}."
        )


def _describe_recovery(assessed: Recoverability) -> str:
    """Return how to recover a stolen key, or that this is impossible."""
    if not assessed.is_recoverable:
        return "Today's agents CANNOT recover it"

    # A shared key may have several owners, of whom only some still have a quorum.
    revision = assessed.routes[0].revision
    text = _RECOVERABLE.format(
        host_option=format_option("keyops_host", revision.host),
        key_option=format_option("keyops_request_key_ids", assessed.key.key_id),
        owner_option=format_owner_option(revision.key_owner),
    )
    if age_identities.find_recipient(assessed.key.revisions):
        text += _OUTSIDE_LIVE_FILE
    return text


def list_steps_for_people(locations: Iterable[str]) -> list[str]:
    """Return a step if a stolen key was generated at one of these locations for the playbook people."""
    if not any(WORK_DIRECTORY in location for location in locations):
        return []
    return ["Run the playbook people, which delivers new keys and updates the address book."]


def list_steps_for_senders(survey: Survey, key_ids: Collection[str]) -> list[str]:
    """Return what the operator must do for each stolen age identity, since no revocation reaches its senders.

    If an identity cannot be recovered, only the start of its recipient is shown. That is enough to search for it, but
    not to encrypt to it.
    """
    steps = []
    for key_id in sorted(survey.keys.keys() & key_ids):
        assessed = survey.keys[key_id]
        recipient = age_identities.find_recipient(assessed.key.revisions)
        if not recipient:
            continue
        if assessed.is_recoverable:
            name = recipient
            update_step = "recover the old identity and run sops updatekeys with it"
        else:
            name = f"the recipient that begins with {recipient[:_RECIPIENT_PREFIX_LENGTH]}"
            update_step = "run sops updatekeys with another identity that opens them, or a copy of the old one"
        steps.append(
            f"Wherever data is encrypted to {name}, use the new identity's recipient instead. For sops "
            f"files, {update_step}. Then run sops rotate with the new identity, and change the secrets in them."
        )
    return steps


def list_steps_for_cas(ca_key_ids: Collection[str]) -> list[str]:
    """Return what the operator must do about the stolen keys of CAs, beyond the hosts of the inventory."""
    return [
        f"The thief can issue certificates with key {key_id[:16]}, and those that it has issued count as revoked. "
        "Replace any that the inventory does not declare. If it is a root's key, replace that root wherever it is "
        "trusted."
        for key_id in sorted(ca_key_ids)
    ]


def list_steps_for_trust(status: RevocationStatus) -> list[str]:
    """Return what the operator must do about self-signed certificates."""
    if not status.self_signed:
        return []
    return [
        "A self-signed certificate cannot be revoked. Remove each self-signed certificate above wherever it is trusted."
    ]


def describe_copies(keys: Iterable[IdentifiedKey]) -> list[str]:
    """Return the host, path and short ID of each key."""
    return [f"{key.host}:{key.path} (key {key.key_id[:16]})" for key in keys]


def list_unchecked(fleet: FleetCopies) -> Iterator[str]:
    """Yield a line for each key that could not be identified, and for each path that was not searched.

    None is left out, because each may be a usable copy of a stolen key.
    """
    for host, copies in fleet.items():
        for location in copies.unchecked:
            if isinstance(location, NotSearched):
                yield f"{host}: {location.problem}"
            elif location.is_unsupported:
                advice = f"First check that it is not a stolen key: {KEY_ID_BY_HAND}"
                yield f"{host}:{location.location}: {advice}. The host reports: {location.problem}"
            elif location.needs_library:
                yield f"{host}:{location.problem}"
            else:
                yield f"{host}:{location.location}: encrypted or unreadable"
