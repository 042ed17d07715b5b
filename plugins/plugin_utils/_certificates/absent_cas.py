# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a run can do without a CA whose host or key is absent, and report when the CA is needed.

- Any CA's host may be unreachable while its CRL is not due.
- An offline CA may be absent until its certificate or CRL expires, or its key is banned. Once either is overdue,
  that is a problem.
- A revocation and a first certificate always need the CA.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import FileMissing, FormatError, HostError, KeyNotFound, TokenMissing
from ...module_utils._base.formats import times
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import choose
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._pki.ca import crl_dates
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.issuer_types import CaOptions
from .._ansible import named_hosts
from .._ansible.failures import Failure
from .._state.ledger import known_cas, observed_standing, standing
from .._state.ledger.commands import format_key_run
from .._state.ledger.entries import ca_copies
from .._state.ledger.entries.ca_copies import CaCopy
from .._state.vault.contract import Vault
from . import due_dates

#: The classes of the errors that an absent key causes, and those of an absent key, directory or host.
KEY_ERRORS = (KeyNotFound.__name__, TokenMissing.__name__)
ERRORS = (*KEY_ERRORS, FileMissing.__name__, HostError.__name__)
OPTION_HINT = "If this CA is kept offline, set offline: true in issuer.authority"
#: The role passes on only the message of an issuer's failure, so a rotation recognizes an absence by this text.
NEEDED = "The offline CA is needed: bring its host and key online"
_OFFLINE_CRL_DAYS = 365


def is_declared_offline(settings: Mapping[str, Any]) -> bool:
    """Return the option ``offline`` of an unvalidated issuer, in any of Ansible's spellings."""
    return str(settings.get("offline")).lower() in ("true", "yes", "on", "y", "t", "1")


def apply_defaults(params: dict[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
    """Return a CA's validated options with the defaults of an offline CA; ``given`` has those that the user has set."""
    if params["offline"] and given.get("crl_days") is None:
        return {**params, "crl_days": _OFFLINE_CRL_DAYS}
    return params


def add_remedy(failure: Failure, params: CaOptions) -> Failure:
    """Return a CA's failure, with the remedy if the CA is absent."""
    if failure.error_class not in ERRORS:
        return failure
    remedy = _offer_presence(failure.error_class, params)
    message = remedies.format_line(failure.message.rstrip().rstrip(".:;, "), remedy)
    return replace(failure, message=message, remedies=[*failure.remedies, *remedy.steps])


def _offer_presence(error_class: str, params: CaOptions) -> Remedy:
    if params.get("offline"):
        return offer(NEEDED, "bring_ca_online") + ", and repeat this command"
    if error_class == FileMissing.__name__:
        play = choose("apply", "the play that declares it")
        create = offer(f"run {play} if the CA is new in keyops_keys", "run", playbook="apply")
        return "Correct the path, restore the file, or " + create + f". {OPTION_HINT}"
    if error_class in KEY_ERRORS:
        return offer("Correct issuer.authority.key, or restore the key", "correct") + f". {OPTION_HINT}"
    return Remedy(f"Make the CA's host available, and run again. {OPTION_HINT}")


def append_sentence(message: str, sentence: str) -> str:
    """Add a sentence to a message, which may end in another program's punctuation."""
    return f"{message.rstrip().rstrip('.:;, ')}. {sentence}"


def explain_failure(failure: TaskResult, params: CaOptions) -> TaskResult:
    """Return a CA's failed result, with the remedy if the CA is absent."""
    return {**failure, **add_remedy(Failure.read(failure), params).dump()}


def offer_ceremony(inventory: Sequence[str]) -> Remedy:
    """Return the instruction that renews whatever is due at an offline CA."""
    command = escape_controls(format_key_run(inventory))
    return offer("Bring its host and key online", "bring_ca_online") + f", and run: {command}"


def read_copy(vault: Vault | None, host: str, key: str) -> CaCopy | None:
    """Return the vault's copy of the CA on a task's host."""
    copy = ca_copies.read(vault, _name_host(host), key)
    return known_cas.drop_banned(vault, copy) if copy else None


def parse_copy(host: str, params: CaOptions, reported: object) -> CaCopy:
    """Return the copy that a CA's host has reported, or raise FormatError."""
    if not isinstance(reported, dict):
        raise FormatError("the CA's host has sent a malformed reply; check its Python interpreter, and run again")
    key = KeyLocation.parse(params["key"]).identity
    return ca_copies.parse({**reported, "host": _name_host(host), "key": key, "path": params["certificate"]})


def keep_copy(vault: Vault | None, host: str, params: CaOptions, reported: object) -> None:
    """Store the copy that a CA's host has reported, if any."""
    if reported is None:
        return
    try:
        ca_copies.record(vault, parse_copy(host, params, reported))
    except FormatError as error:
        cause = f"the vault's copy of the CA {params['certificate']} was not updated: {error.cause}"
        messages.report(Message("malformed-ca-copy", cause, error.remedy, place=params["certificate"]))


def _name_host(host: str) -> str:
    return "" if named_hosts.is_controller(host) else host


def is_unreachable(result: object) -> bool:
    """Return whether a task's registered result is that of an unreachable host."""
    return isinstance(result, Mapping) and bool(result.get("unreachable"))


def has_expired(copy: CaCopy) -> bool:
    """Return whether a CA's certificate or CRL has expired."""
    return times.parse(copy.expires) <= times.now()


def _list_deadlines(copy: CaCopy) -> list[tuple[datetime.datetime, datetime.datetime]]:
    """Return when a CA's own certificate and each of its CRLs are due, and when they expire."""
    end = times.parse(copy.not_after)
    deadlines = [(end - due_dates.DEFAULT_AHEAD, end)]
    if copy.crl_due:
        deadlines.append((times.parse(copy.crl_due), times.parse(copy.next_update)))
    deadlines += [(times.parse(crl["crl_due"]), times.parse(crl["next_update"])) for crl in copy.former]
    return deadlines


def find_due_time(copy: CaCopy) -> str:
    """Return the time from which a CA's CRL or its own certificate is due."""
    return times.format_time(min(due_time for due_time, _end in _list_deadlines(copy)))


def _is_overdue(copy: CaCopy) -> bool:
    return any(crl_dates.compute_ceremony_overdue_time(*deadline) <= times.now() for deadline in _list_deadlines(copy))


def is_due(copy: CaCopy) -> bool:
    """Return whether a CA's CRL or its own certificate is due."""
    return times.parse(find_due_time(copy)) <= times.now()


def describe_need(copy: CaCopy, inventory: Sequence[str]) -> Message:
    """Return when an offline CA is needed, why, and with which command."""
    when = "now" if is_due(copy) else f"from {find_due_time(copy)}"
    subject = {copy.not_after: "certificate", copy.next_update: "CRL"}.get(copy.expires, "former key's CRL")
    verb = "expired" if has_expired(copy) else "expires"
    cause = (
        f"The offline CA {copy.path} on {copy.host or 'the controller'} is needed {when}: its {subject} {verb} at "
        f"{copy.expires}"
    )
    if _is_overdue(copy):
        return Message("overdue-offline-ca", escape_controls(cause), offer_ceremony(inventory), place=copy.path)
    return Message("offline-ca-needed", escape_controls(cause), offer_ceremony(inventory), place=copy.path)


def may_stay_absent(vault: Vault | None, host: str, key: str, named: Collection[str] = ()) -> bool:
    """Return whether the vault has no reason to need an offline CA's key. Another task reports an expired CRL.

    Args:
        named: The IDs of the keys that the run is asked to replace, or their first digits.
    """
    if vault is None:
        return not named
    certificate = observed_standing.find_key(vault, host, key).certificate
    if certificate is None:
        return True
    if times.parse(certificate.not_after) <= times.now() or certificate.key_id.startswith(tuple(named)):
        return False
    return not standing.find_banned(vault, [certificate.key_id])


def may_host_stay_absent(
    vault: Vault | None, host: str, is_offline: Callable[[str, str], bool], named: Collection[str] = ()
) -> bool:
    """Return whether the vault has no reason to need any of a host's offline CAs.

    A CA that the inventory has dropped does not count, because no run would renew it.

    Args:
        is_offline: Returns whether the inventory declares an offline CA with this host and key.
        named: The IDs of the keys that the run is asked to replace, or their first digits.
    """
    if vault is None:
        return not named
    copies = [copy for copy in known_cas.list_on_host(vault, host) if is_offline(host, copy.key)]
    if any(map(has_expired, copies)):
        return False
    keys = [key for key in observed_standing.list_locations(vault, host) if is_offline(host, key)]
    return all(may_stay_absent(vault, host, key, named) for key in keys)
