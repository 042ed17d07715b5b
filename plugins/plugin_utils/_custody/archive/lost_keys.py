# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect and report lost keys: keys that were archived from a location on this host, and are missing there.

Either the vault (location_notes.py) or a receipt on the host is enough to show that a key is lost. A banned key
is never lost (``differences.select_lost``).

No module replaces a lost key unless the user asks for that. The other keys are processed first. Then the task fails
with ``KeyLost``, and names each lost key and the command that requests its recovery.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypedDict, final

from ....module_utils._base import remedies
from ....module_utils._base.errors import FormatError, KeyLost, KeyopsError, OptionError, StateError
from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.playbook_names import choose
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible.failures import Failure
from ..._ansible.host_reply import AnyHostReply, explain_malformed_reply
from ..._ansible.managed_host import ManagedHost, Placement
from ..._ansible.outcomes import Outcome
from ..._state.ledger import differences, holdings, location_notes, records, standing
from ..._state.ledger.commands import format_command, format_variable, format_variables
from ..._state.ledger.records import ValidRevisions
from ..._state.log import known_heads
from ..._state.vault.contract import Vault

_REPLACEMENT = "'lost: replace' in keyops_keys generates a new key"
_FINISH_IN_THIS_PLAY = (
    "Make the request below, have the agents approve it, and then run this play with -e keyops_apply_recover=true. "
)
_GIVE_PIN = (
    "If only this play has the token's PIN, replace keyops_request_places in that request with -e @FILE, where FILE "
    "sets keyops_request_keys to a list with each key's key_id, key and pin. "
)


@final  # lets mypy distinguish the rows by ``"action" in row``
class _StateRow(TypedDict):
    """A result row that reports a lost key in its state."""

    key: str
    state: str


class _ActionRow(TypedDict):
    """A result row that may also report a lost key in its action."""

    key: str
    state: str
    action: str


class _UsageItem(TypedDict):
    """The members of an item of ``keys`` that identify a missing key."""

    key: str
    usage: str | None


@dataclass(frozen=True)
class ExpectedKeys:
    """The archived keys that the vault expects on the task's host.

    Attributes:
        on_host: The key IDs at all locations of the host, by normalized key reference.
        in_task: The key IDs at the task's own locations, by key reference as the task spells it. An age identity
            file stands for the locations of all its identities.
        noted_at: By the task's key reference, its spelling in ``on_host``.
        banned: The locations of ``in_task`` whose keys are missing, but not lost, because they are banned.
        superseded: By key ID, the normalized locations of the host's keys that may have been overwritten earlier.
    """

    on_host: Mapping[str, str] = field(repr=False)
    in_task: Mapping[str, str]
    noted_at: Mapping[str, str] = field(default_factory=dict, repr=False)
    banned: frozenset[str] = frozenset()
    superseded: Mapping[str, str] = field(default_factory=dict, repr=False)

    def merge_receipts(self, expected_by_receipts: Mapping[str, str]) -> ExpectedKeys:
        """Return a copy that also expects the keys which the host's own archive receipts name but the vault does not.

        ``expected_by_receipts`` has their key IDs by path or PKCS#11 URI.
        """
        return replace(self, in_task={**expected_by_receipts, **self.in_task})

    def mark_banned(self, vault: Vault | None, missing_locations: Iterable[str]) -> ExpectedKeys:
        """Return a copy with ``banned`` set, given the locations at which the host misses a key."""
        missing = {location: self.in_task[location] for location in missing_locations if location in self.in_task}
        return replace(self, banned=frozenset(missing.keys() - differences.select_lost(vault, missing).keys()))

    def omit_banned(self, vault: Vault | None, locations: Iterable[str]) -> ExpectedKeys:
        """Return a copy whose task expects no banned key at these locations."""
        banned = self.mark_banned(vault, locations).banned
        return replace(self, in_task={key: key_id for key, key_id in self.in_task.items() if key not in banned})

    def find_lost(self, rows: Iterable[_StateRow | _ActionRow]) -> dict[str, str]:
        """Return, by path or PKCS#11 URI, the IDs of the archived keys that a module's ``results`` report as lost."""
        lost = {}
        for row in rows:
            if self.in_task and row["key"] in self.in_task and _is_lost(row):
                lost[row["key"]] = self.in_task[row["key"]]
        return lost


def _is_lost(row: _StateRow | _ActionRow) -> bool:
    """Return whether an entry of a module's ``results`` reports that an archived key is missing from its host."""
    return row["state"] == "lost" or ("action" in row and row["action"] == "lost")


def read_expected_by_receipts(reply: AnyHostReply) -> dict[str, str]:
    """Return, by path or PKCS#11 URI, the IDs of the keys that a host reports as missing although it archived them.

    The host knows these keys from the receipt files that it keeps after archiving.
    """
    key_ids = _read_string_mapping(reply, "receipted")
    with explain_malformed_reply("its receipts"):
        return {key: check_digest(key_id) for key, key_id in key_ids.items()}


def locate_v1_receipts(vault: Vault, host: str, items: Sequence[_UsageItem], reply: AnyHostReply) -> dict[str, str]:
    """Return the IDs of a host's archived keys by path or PKCS#11 URI, where the host only knows their IDs.

    A host keeps a receipt file for each key that it has archived, but receipts of format version 1 name no location.
    ``reply`` lists such receipts, and they are matched to the task's keys (``items``). The vault has the location under
    the name of the host that archived the key. If this vault has no record of a key, any missing key of the same usage
    may be the one that the receipt is for.
    """
    usages = _read_string_mapping(reply, "unlocated")
    with explain_malformed_reply("its receipts"):
        key_ids = [check_digest(key_id) for key_id in usages]

    archiving_hosts = set()
    unrecorded_by_usage: dict[str | None, str] = {}
    for key_id, revisions in _read_records(vault, key_ids).items():
        if revisions:
            archiving_hosts.add(revisions[-1].host)
        else:
            unrecorded_by_usage[usages[key_id]] = key_id

    recorded_by_location = {}
    for other_host in sorted(archiving_hosts - {host}):
        for location, key_id in location_notes.find_expected(vault, other_host).items():
            if key_id in usages:
                recorded_by_location[location] = key_id

    noted_at = spellings.match([item["key"] for item in items], recorded_by_location)
    matches = {}
    for item in items:
        matching_id = recorded_by_location.get(noted_at.get(item["key"], ""))
        if not matching_id:
            matching_id = unrecorded_by_usage.get(item["usage"])
        if matching_id:
            matches[item["key"]] = matching_id
    return matches


def _read_records(vault: Vault | None, key_ids: Iterable[str]) -> ValidRevisions:
    """Return the valid revisions of each key's archive record. Without a vault, no key has any."""
    if vault is None:
        return {key_id: [] for key_id in key_ids}
    return records.read_valid(vault, set(key_ids))


def _read_string_mapping(reply: AnyHostReply, name: str) -> dict[str, str]:
    """Return a member of the host's reply after checking that it is a mapping of strings; empty if it is absent."""
    if not isinstance(reply.relay, dict):
        return {}
    value = reply.relay.get(name, {})
    with explain_malformed_reply("its receipts"):
        if not isinstance(value, dict) or not all(isinstance(text, str) for text in value.values()):
            raise FormatError(f"{name} is not a mapping of strings")
    return value


def find_expected_keys(host: ManagedHost, keys: Iterable[str], placement: Placement | None = None) -> ExpectedKeys:
    """Return the archived keys that the vault expects on a host, and at the paths or URIs in ``keys`` in particular."""
    if host.vault is None:
        return ExpectedKeys({}, {})
    placement = placement or Placement()
    noted = location_notes.find_expected(host.vault, host.name)
    superseded = location_notes.list_superseded(noted)
    if placement.corrections:
        noted = {location: key_id for location, key_id in {**noted, **placement.corrections}.items() if key_id}
    return replace(select_expected_keys(noted, keys, placement.other_locations), superseded=superseded)


def select_expected_keys(expected: Mapping[str, str], keys: Iterable[str], others: Iterable[str] = ()) -> ExpectedKeys:
    """Match the paths or URIs in ``keys`` with a result of ``location_notes.find_expected``.

    Args:
        others: The host's other declared locations, whose keys are not those of ``keys``.
    """
    keys = list(keys)
    key_ids = age_locations.select(expected, {location_notes.normalize(key) for key in keys})
    noted_at = spellings.match([*keys, *others], expected)
    for key in keys:
        if key in noted_at:
            key_ids[key] = expected[noted_at[key]]
    return ExpectedKeys(expected, key_ids, noted_at)


def list_reserved(key_ids: Mapping[str, str | None]) -> list[str]:
    """Return the declared locations whose key is missing, unknown or declared twice, given the IDs of the keys found.

    The key that was archived from such a location has not moved, even if another location has it.
    """
    counts = Counter(key_ids.values())
    return [location for location, key_id in key_ids.items() if not key_id or counts[key_id] > 1]


def find_reserved(host: ManagedHost, locations: Iterable[str], placement: Placement | None = None) -> dict[str, str]:
    """Return, for each location, the ID of the key that the vault expects there, or an empty string."""
    unique = list(dict.fromkeys(locations))
    if not unique:
        return {}
    key_ids = select_expected_keys(find_expected_keys(host, (), placement).on_host, unique).in_task
    return {location: key_ids.get(location, "") for location in unique}


def record_locations(vault: Vault, host: str, keys: Mapping[str, str], previous: ExpectedKeys) -> None:
    """Record in the vault which key ID is now expected at each path or PKCS#11 URI of a host.

    Only differences from ``previous`` are written.
    """
    changes = dict(keys)
    for location, key_id in keys.items():
        noted = previous.noted_at.get(location)
        if not key_id and noted and noted != location_notes.normalize(location):
            changes[noted] = ""
    location_notes.record_changes(vault, host, changes, previous.on_host)


def fail_if_any[OutcomeT: Outcome[Any]](
    host: ManagedHost,
    action: str,
    lost: Mapping[str, str],
    outcome: OutcomeT,
    unarchived_errors: Mapping[str, KeyLost] | None = None,
) -> OutcomeT:
    """Return the outcome for the other keys, with the failure ``KeyLost`` if any key is missing from the host.

    Args:
        action: That of the event which records the failure.
        lost: The IDs of the lost keys, by path or PKCS#11 URI.
        unarchived_errors: By location, the errors for those keys that are lost without being archived.
    """
    if not lost:
        return outcome

    unarchived_errors = unarchived_errors or {}
    errors = list(unarchived_errors.values())
    archived = {key: key_id for key, key_id in lost.items() if key not in unarchived_errors}
    if archived:  # last, since it ends in a command
        errors.append(explain_loss(host.vault, host.name, host.inventory, archived))
    error = prepend_advice(advise_merge(host.vault), join_errors(errors))
    host.log.record_refusal(action, sorted(set(lost.values())), error)
    return replace(outcome, failure=Failure.of_error(error), lost_keys=lost)


def join_errors(errors: Sequence[KeyLost]) -> KeyLost:
    """Return one error with the texts and steps of these."""
    steps = remedies.list_steps(error.remedy for error in errors)
    return KeyLost(" ".join(map(str, errors)), Remedy(steps=tuple(steps)))


def advise_merge(vault: Vault | None) -> Remedy:
    """Return the advice that precedes the report of a missing key during a known rollback. It is empty otherwise."""
    if vault is None:
        return remedies.NONE
    try:
        rollback = known_heads.find_rollback(vault)
    except StateError, OptionError:  # the status reports unusable evidence, which must not hide a lost key
        return remedies.NONE
    if rollback is None:
        return remedies.NONE
    text = f"Merge first: the key may have been removed or its host retired since a backup, and {rollback}. "
    return Remedy(text, rollback.remedy.steps)


def prepend_advice(advice: Remedy, error: KeyopsError) -> KeyopsError:
    """Return an error that begins with the result of ``advise_merge``."""
    return type(error)(advice.text + error.cause, Remedy(steps=advice.steps) + error.remedy)


def offer_replacement(key: str, key_id: str) -> Remedy:
    """Return the remedy that gives up a lost key."""
    return offer(_REPLACEMENT, "set_option", key=key, option="lost", value="replace", key_id=key_id)


def explain_lost_ca_key(key: str, key_id: str) -> KeyLost:
    """Return the error for a CA's key that is missing."""
    holder = "file" if KeyLocation.parse(key).file else "token"
    remedy = _offer_return(key) + f". If that {holder} is gone for good, " + offer_replacement(key, key_id)
    return KeyLost(
        f"A CA's key is lost, and no replacement was generated in its place: {key} (key {key_id[:16]}...). The other "
        "keys were processed. A signing key is never archived",
        remedy + ", which needs a new CA certificate.",
    )


def explain_lost_unarchived_key(key: str, key_id: str) -> KeyLost:
    """Return the error for another key that is missing, and is not archived."""
    return KeyLost(
        f"A key is lost, and no replacement was generated in its place: {key} (key {key_id[:16]}...). The other keys "
        "were processed. It is not archived",
        _offer_return(key) + ". If it is gone for good, " + offer_replacement(key, key_id) + ".",
    )


def _offer_return(key: str) -> Remedy:
    if KeyLocation.parse(key).file:
        return offer("Restore the file, and run this again", "restore_file", path=key)
    return offer("Attach the token that has it, and run this again", "correct")


def explain_loss(vault: Vault | None, host: str, inventory: Sequence[str], lost: Mapping[str, str]) -> KeyLost:
    """Return the error that names the archived keys missing from a host, and the command to recover them.

    Args:
        inventory: The values for the command's ``-i`` options.
        lost: The IDs of the missing keys, by path or PKCS#11 URI.
    """
    revisions = _read_records(vault, lost.values())
    descriptions = []
    for key, key_id in lost.items():
        archive_date = ""
        if revisions[key_id]:
            archive_date = f", archived {revisions[key_id][0].created[:10]}"
        descriptions.append(f"{key} (key {key_id[:16]}...{archive_date})")

    if len(descriptions) == 1:
        headline = "A key is lost, and no replacement was generated in its place"
    else:
        headline = f"{len(descriptions)} keys are lost, and no replacement was generated in their places"
    cause = (
        f"{headline}: {'; '.join(descriptions)}. The other keys were processed. "
        f"(If the old data is not needed, {_REPLACEMENT})"
    )
    replacements = [offer_replacement(age_locations.get_file(key), key_id) for key, key_id in lost.items()]
    needs_pin = any(KeyLocation.parse(key).capabilities.unlocked_by == "pin" for key in lost)
    in_own_play = _FINISH_IN_THIS_PLAY + (_GIVE_PIN if needs_pin else "")
    request = choose("", in_own_play) + _offer_recovery(vault, host, inventory, lost, revisions)
    return KeyLost(cause, Remedy(request.text, tuple(remedies.list_steps([*replacements, request]))))


def _offer_recovery(
    vault: Vault | None, host: str, inventory: Sequence[str], lost: Mapping[str, str], revisions_by_key: ValidRevisions
) -> Remedy:
    """Return advice on recovering archived keys that are missing from ``host``, including the shell command.

    The advice depends on whether the vault has records of them (``revisions_by_key``), and from which host.
    """
    if vault is None or not all(revisions_by_key.values()):
        correct = offer("Set keyops_vault to the vault that archived it", "correct")
        cause = "this vault has no record of the key" if vault is not None else "no vault is configured"
        command = build_request_command(inventory, host, lost, None)
        return f"The host has an archive receipt, but {cause}. " + correct + f", then request it with: {command}"

    for key, key_id in lost.items():
        revisions = revisions_by_key[key_id]
        if all(revision.host != host for revision in revisions):
            former_host = revisions[-1].host
            if not _is_noted(vault, [host, former_host], key, key_id):
                return _offer_request_by_key_id(host, inventory, key, revisions[-1])
            request = offer_requests(inventory, host, lost, revisions_by_key, former_host)
            return f"It was archived from the host {former_host!r}. Only if that is a former name of {host}, " + request

    departed_ids = standing.find_departed_keys(vault, lost.values())
    for key, key_id in lost.items():
        if key_id in departed_ids:
            return _offer_request_for_departed(host, inventory, key, revisions_by_key[key_id])
    request = offer_requests(inventory, host, lost, revisions_by_key)
    return "Unless the playbook status already lists a request for its recovery, " + request


def offer_requests(
    inventory: Sequence[str],
    host: str,
    lost: Mapping[str, str],
    revisions_by_key: ValidRevisions,
    former_host: str | None = None,
) -> Remedy:
    """Return the advice to request lost keys, with one command for each of their owners."""
    keys_by_owner: dict[str, list[str]] = {}
    for key, key_id in lost.items():
        owner = get_last_owner(revisions_by_key[key_id], former_host or host)
        keys_by_owner.setdefault(owner, []).append(key)

    text = "request it with"
    requests = []
    commands = []
    for owner, keys in keys_by_owner.items():
        requests.append(offer_request(text, host, keys, owner, former_host))
        commands.append(build_request_command(inventory, host, keys, owner, former_host))
    return Remedy(f"{text}: {' && '.join(commands)}", tuple(remedies.list_steps(requests)))


def offer_request(
    text: str, host: str, keys: Sequence[str], owner: str | None, former_host: str | None = None
) -> Remedy:
    """Return the remedy for which ``build_request_command`` builds the command."""
    variables = {"keyops_host": host, "keyops_reason": "lost"}
    if not any("," in key for key in keys):  # without locations, all lost keys are requested
        variables["keyops_request_places"] = ",".join(keys)
    if owner:
        variables["keyops_key_owner"] = hide_template(owner)
    if former_host:
        variables["keyops_former_host"] = former_host
    return offer(text, "recover", **variables)


def offer_request_as_predecessor(
    host: str, inventory: Sequence[str], location: KeyLocation, key_id: str, revisions: Sequence[Record]
) -> Remedy:
    """Return the advice to request a location's key under the name of an old key, so that no key has to make way."""
    by_name = KeyLocation.parse(location.kind.locate_by_name(location.text) or location.text)
    items = [{"key_id": key_id, "key": by_name.locate_predecessor(key_id)}]
    variables = {"keyops_host": host, "keyops_reason": "lost", "keyops_key_owner": get_last_owner(revisions, host)}
    request = offer("request it with", "recover", **variables, keyops_request_keys=json.dumps(items))
    command = format_command(inventory, "request", format_variables({**variables, "keyops_request_keys": items}))
    return request + f": {command}"


def hide_template(owner: str) -> str:
    """Return an owner for a command, or a placeholder if Ansible would evaluate it: any archiver can store a name."""
    return "OWNER" if "{" in owner else owner


def _is_noted(vault: Vault, hosts: Sequence[str], key: str, key_id: str) -> bool:
    """Return whether the vault expects a key at this location on any of the hosts, so that a request finds it there."""
    expected_by_host = holdings.find_archived_keys(vault, hosts)
    for host in hosts:
        expected = select_expected_keys(expected_by_host[host], [key])
        if expected.in_task.get(key) == key_id:
            return True
    return False


def _offer_request_by_key_id(host: str, inventory: Sequence[str], key: str, record: Record) -> Remedy:
    """Return advice on recovering a key that another host has archived, and that only this host's receipt names."""
    variables = {"keyops_host": host, "keyops_reason": "lost", "keyops_key_owner": record.key_owner}
    items = [{"key_id": record.key_id, "key": key}]
    request = offer("request it with", "recover", **variables, keyops_request_keys=json.dumps(items))
    command = format_command(inventory, "request", format_variables({**variables, "keyops_request_keys": items}))
    condition = (
        f"It was archived from the host {record.host!r}, and only a receipt on {host} says that it belongs at {key}. "
        "Only if the two have shared it, or are the same host, "
    )
    return condition + request + f": {command}"


def _offer_request_for_departed(host: str, inventory: Sequence[str], key: str, revisions: Sequence[Record]) -> Remedy:
    """Return advice on the lost key of a person who has left. Its item may name the host's next user by now."""
    owner = get_last_owner(revisions, host)
    request = offer_request("request it with", host, [key], owner)
    command = build_request_command(inventory, host, [key], owner)
    return f"{key} is the key of {owner!r}, who has left. Only if {host} may still have it, " + request + f": {command}"


def get_last_owner(revisions: Sequence[Record], host: str) -> str:
    """Return the owner for whom a key was last archived, by this host if it has archived the key."""
    from_host = [revision for revision in revisions if revision.host == host]
    return (from_host or revisions)[-1].key_owner


def read_request_command(host: ManagedHost, key: str, key_id: str) -> str:
    """Return the command that requests one lost key for the owner in its records. It offers no remedy."""
    revisions = _read_records(host.vault, [key_id])[key_id]
    owner = get_last_owner(revisions, host.name) if revisions else None
    return build_request_command(host.inventory, host.name, [key], owner)


def build_request_command(
    inventory: Iterable[str], host: str, keys: Iterable[str], owner: str | None, former_host: str | None = None
) -> str:
    """Return the ansible-playbook command that requests the recovery of archived keys that are missing from a host.

    Args:
        inventory: The values for ``-i``.
        host: The host's inventory name.
        keys: The paths or PKCS#11 URIs of the missing keys.
        owner: The owner in the keys' records, or None without a record. The playbook would otherwise take the
            inventory's, which differs if a role or a task has set its own.
        former_host: The name under which the host has archived the keys, if it was renamed.
    """
    # Avoid double quotes where possible: Ansible may show the message as JSON, and the user copies the command.
    places = format_variable("keyops_request_places", list(keys))
    variables = [format_variable("keyops_host", host), "keyops_reason=lost", places]

    if owner:
        variables.append(format_variable("keyops_key_owner", hide_template(owner)))
    if former_host:
        variables.append(format_variable("keyops_former_host", former_host))
    return format_command(inventory, "request", *variables)
