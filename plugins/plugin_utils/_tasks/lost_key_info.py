# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of lost_key_info: what belongs on a host, compared with what lies there.

1. The vault says which archived key belongs at each place (places.py).
2. The host looks at these places, and at those that only its receipts know.
3. Where a named place has its key, or none belongs there, all records say which other keys the host archived from
   there: somebody who asks for a lost key may mean an earlier one.

A host's former name is given, or inferred from the key owner or the host's receipts. A host that is still in the
inventory is never inferred: its keys would be copied to a second machine, on the word of that machine.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import lost_key_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import archived_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading as readable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import lost_keys, places, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

_Reply = HostReply[protocol.InspectReply, protocol.InspectRow]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The result of lost_key_info."""
    wanted = task.params["places"]
    secrets = {places.normalize(item["key"]): item for item in task.params["keys"]}
    expected, named, reply = _look(task, secrets)  # 1, 2
    seen = {place: _name_state(expected.get(places.normalize(place)), row) for place, row in zip(named, reply.results)}
    settled = {places.normalize(place) for place, state in seen.items() if state not in ("lost", "unreadable")}
    history = _read_history(task.vault, task.host, settled) if wanted is not None and settled else {}  # 3
    results: list[protocol.KeyState] = []
    for place, row in zip(named, reply.results):
        earlier = history.get(places.normalize(place), [])
        key_id = expected.get(places.normalize(place)) or next(iter(earlier), None)
        results.append(
            {
                "key": place,
                "state": _name_state(key_id, row),
                "problem": row["problem"],
                "key_id": key_id,
                "named": wanted is not None or places.normalize(place) in secrets,
                "earlier": [archived for archived in earlier if archived != key_id],
            }
        )
    known = records.walk(task.vault, {row["key_id"] for row in results if row["key_id"]})
    described: list[protocol.Row] = []
    for result in results:
        series = known.get(result["key_id"], ()) if result["key_id"] else ()
        description: protocol.KeyDescription = {**result, **_describe(series, result["key_id"])}
        described.append({**description, "text": _write_text(description, task.host, expected)})
    unknown = _describe_unknown(task) if wanted is None and not expected else None
    return {**reply.raw, "results": described, "open_requests": reply.relay["requests"], "unknown_host": unknown}


def _look(
    task: ControllerTask[protocol.Options], secrets: Mapping[str, protocol.KeyItem]
) -> tuple[places.Expected, list[str], _Reply]:
    """What belongs on the host, the key references that it has inspected, and its reply."""
    wanted = task.params["places"]
    declared = list(dict.fromkeys(secrets if wanted is None else wanted))
    expected = _find_expected(task, declared)
    unknown = [key for key in declared if places.normalize(key) not in expected]

    def call(keys: list[str]) -> _Reply:
        without_secrets = protocol.KeyItem(key="", passphrase=None, pin=None)
        items: list[protocol.KeyItem] = [
            {**secrets.get(places.normalize(key), without_secrets), "key": key} for key in keys
        ]
        return task.call(protocol.INSPECT, unknown, keys=items)

    named = list(expected) if wanted is None else declared
    reply = call(named)
    claimed = lost_keys.read_receipted(reply)
    receipted = _accept_receipted(task, {key: claimed[key] for key in unknown if key in claimed})
    if receipted and wanted is None:
        named = [*named, *receipted]
        reply = call(named)
    return {**expected, **receipted}, named, reply


def _name_state(key_id: str | None, row: protocol.InspectRow) -> str:
    if key_id is None:
        return "unknown"
    if not row["exists"]:
        return "lost"
    if row["problem"] or not row["key_id"]:
        return "unreadable"
    return "sound" if row["key_id"] == key_id else "other"


def _read_history(vault: Vault, host: str, wanted: set[str]) -> dict[str, list[str]]:
    """By place, the keys that the host archived from there, the latest first."""
    archived: dict[str, dict[str, str]] = {}
    for revision in records.walk_all(vault):
        if revision.host == host and places.normalize(revision.place) in wanted:
            archived.setdefault(places.normalize(revision.place), {})[revision.key_id] = revision.created
    return {place: sorted(keys, key=keys.__getitem__, reverse=True) for place, keys in archived.items()}


def _write_text(row: protocol.KeyDescription, host: str, expected: places.Expected) -> str:
    """What there is to know before somebody asks for the key, and what is in the way."""
    if row["state"] == "unknown":
        nearest = suggest(row["key"], expected)
        return (
            f"{row['key']}: the vault has no key that {host} archived from this location{nearest}; see key_archive_info"
        )
    if row["first_archived"] is None:
        return f"{row['key']}: key {row['key_id']} was archived, but this vault has no record of it; check keyops_vault"
    certified = "".join(
        f", certificate {certificate['subject']} until {certificate['not_after']}"
        for certificate in row["certificates"][:1]
    )
    archived = f"archived {row['first_archived']}"
    if row["last_archived"] != row["first_archived"]:
        archived += f" (latest revision {row['last_archived']})"
    key = f"key {row['key_id']}, {row['usage']}, {row['algorithm']}, {archived}{certified or ', no certificate'}"
    ways = {
        "lost": f"is lost. The vault has {key}",
        "sound": f"is already present and intact: {key}",
        "other": f"holds a different key, which is never overwritten; move it away to recover the archived key: {key}",
        "unreadable": f"cannot be read ({row['problem']}); move it away to recover the archived key: {key}",
    }
    earlier = (
        f". This host also archived other keys from this location: {', '.join(row['earlier'])}"
        if row["earlier"]
        else ""
    )
    return f"{row['key']} {ways[row['state']]}{earlier}"


def _describe(series: Iterable[records.RevisionOrProblem], key_id: str | None) -> protocol.ArchiveFacts:
    sound = records.list_valid(series)
    if not sound or key_id is None:
        return {
            "key_owner": None,
            "usage": None,
            "algorithm": None,
            "first_archived": None,
            "last_archived": None,
            "certificates": [],
        }
    last = sound[-1]
    return {
        "key_owner": last.key_owner,
        "usage": last.usage,
        "algorithm": last.algorithm,
        "first_archived": sound[0].created,
        "last_archived": last.created,
        "certificates": [
            describe.describe_subject_and_end(readable.read_tolerantly(der, ""))
            for der in archived_certificates.list_of_key(sound, key_id)
        ],
    }


def _find_expected(task: ControllerTask[protocol.Options], declared: Collection[str]) -> places.Expected:
    """What belongs on the host under its present and its former name.

    Raises:
        ObjectNotFound: the vault does not know ``former_host``.
        OptionError: several former hosts match the key owner.
    """
    own = places.find_expected(task.vault, task.host)
    former = task.params["former_host"]
    if not former:
        return own or (_find_by_owner(task, declared) if task.params["key_owner"] else {})
    earlier = places.find_expected(task.vault, former)
    if not earlier and former not in (known := _read_owners(task.vault)):
        raise ObjectNotFound(f"former_host: the vault has no key archived from {former!r}{suggest(former, known)}")
    moved = set(own.values())
    return {**{place: key_id for place, key_id in earlier.items() if key_id not in moved}, **own}


def _accept_receipted(task: ControllerTask[protocol.Options], receipted: Mapping[str, str]) -> places.Expected:
    """What the receipts expect, except for keys of other hosts in the inventory."""
    archived = records.read_valid(task.vault, receipted.values())
    others = set(task.hosts) - {task.host}
    return {
        places.normalize(key): key_id
        for key, key_id in receipted.items()
        if others.isdisjoint(revision.host for revision in archived[key_id])
    }


def _describe_unknown(task: ControllerTask[protocol.Options]) -> str | None:
    """A message if the vault has no record from the task's host, or None."""
    known = _read_owners(task.vault)
    if task.host in known:
        return None
    owner, owners = task.params["key_owner"], {owner for names in known.values() for owner in names}
    mistyped = f" or for the owner {owner!r}{suggest(owner, owners)}" if owner not in {None, task.host, *owners} else ""
    nearest = suggest(task.host, known) or suggest(task.host.partition(".")[0], known)
    return (
        f"The vault has no key archived from {task.host!r}{nearest}{mistyped}. If the host was renamed, add "
        "-e keyops_former_host=NAME; otherwise check keyops_vault. For signing keys, run provision."
    )


def _find_by_owner(task: ControllerTask[protocol.Options], declared: Collection[str]) -> places.Expected:
    owner = task.params["key_owner"]
    known = _read_owners(task.vault)
    if task.host in known:
        return {}
    gone = [host for host, owners in known.items() if owner in owners and host not in task.hosts]
    expected = {host: places.find_expected(task.vault, host) for host in gone}
    matching = sorted(host for host in gone if any(places.normalize(key) in expected[host] for key in declared))
    if len(matching) > 1:
        raise OptionError(
            f"former_host: keys of {owner!r} were archived from several hosts ({', '.join(matching[:10])}); name the "
            f"one that {task.host} replaces, with -e keyops_former_host=NAME"
        )
    return expected[matching[0]] if matching else {}


def _read_owners(vault: Vault) -> dict[str, set[str]]:
    """By host name, the owners of the keys that it archived. Reads every record."""
    owners: dict[str, set[str]] = {}
    for revision in records.walk_all(vault):
        owners.setdefault(revision.host, set()).add(revision.key_owner)
    return owners
