# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Observe a key's services after their notification, and restore what they had before if they reject the key.

Only a signing key is restored, since data may already be encrypted to a new decryption key, and only if its store has a
way back. The controller decides the rest, because it knows the bans and revocations (service_outcomes.py).

- ``verify`` decides, if the item has it. A failure after a notification may restore the previous key. A failure without
  a notification, or for a first certificate, restores nothing, and the check is repeated in every run.
- Otherwise a TLS server is searched for the old certificate (served_search.py). If that is served, the key stays
  pending, and nothing is restored. So it does after a mere reload, if the search has no sockets or the key was stolen.
"""

from __future__ import annotations

import contextlib
import datetime
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace

from ..._base import messages, remedies
from ..._base.algorithms import SIGNING
from ..._base.errors import KeyopsError, StateError
from ..._base.formats import canonical, times
from ..._base.locations.location import KeyLocation, build_successor_name
from ..._base.messages import Message
from ..._base.playbook_names import APPLY
from ..._base.remedies import Remedy, offer
from ..._pki.keys import pem
from ..._protocol.key_services import Confirmation, ConfirmationRow, KeyItem, Previous, VerifyOption
from ..certification import certificate_restore, served_certificates, uninstalled_certificates
from . import full_disks, key_restore, rotation_files, rotation_lock, served_keys, served_notes
from .served_keys import ServedKey
from .served_notes import ServedNote
from .store import RestoringStore

#: The most keys that are verified at once. A failing check lasts as long as its timeout.
_MAX_THREADS = 32
#: In seconds. A service may not be configured for its first certificate yet, so that check only warns, and is short.
_FIRST_TIMEOUT = 5
#: For how long it only warns.
_FIRST_GRACE = datetime.timedelta(days=1)

#: Opens the store whose keys can be restored.
StoreOpener = Callable[[], RestoringStore]


@dataclass(frozen=True)
class _Check:
    """The outcome of observing one key's services.

    Attributes:
        seen, finding: As in ``ServedNote``; empty if nothing was seen.
        problem: Why ``verify`` has failed after a notification.
        doubt: Why they may still use the old key or certificate.
    """

    seen: str = ""
    finding: str = ""
    problem: str | None = None
    doubt: Message | None = None


def confirm(
    items: Sequence[KeyItem],
    confirmations: dict[str, Confirmation],
    open_store: StoreOpener,
    state_dir: str,
) -> list[ConfirmationRow]:
    """Observe the services of the pending keys, and record what they have loaded and were seen to serve."""

    def check_one(item: KeyItem) -> _Check:
        return _check(served_keys.read(item, state_dir), confirmations[item["key"]], state_dir)

    with ThreadPoolExecutor(_MAX_THREADS) as pool:
        checks = list(pool.map(check_one, items))

    with rotation_lock.hold(state_dir, check_mode=False):
        return [
            _conclude(served_keys.read(item, state_dir), confirmations[item["key"]], check, open_store, state_dir)
            for item, check in zip(items, checks)
        ]


def _check(key: ServedKey, confirmation: Confirmation, state_dir: str) -> _Check:
    """Observe a key's services, if the controller asks for that."""
    if not confirmation["verify"] or key.version != confirmation["version"]:
        return _Check()
    note = _read_note(key, state_dir)
    if key.item["verify"]:
        return _verify(key, key.item["verify"], note, confirmation["is_stopped"])
    has_changed = bool(note.key_id) and (note.key_id, note.version) != (key.key_id, key.version)
    if confirmation["units"] and key.ders and has_changed:
        return _search(key, note, confirmation)
    return _Check()


def _read_note(key: ServedKey, state_dir: str) -> ServedNote:
    return served_notes.read(state_dir, key.item["key"]) or ServedNote("", "", pending=True)


def _find_first_installation(key: ServedKey, note: ServedNote) -> str:
    """Return when the key got its first certificate; empty if that was replaced, or has passed ``verify``."""
    if not note.key_id:
        return times.format_time(times.now())
    return note.first_installed if note.version == key.version else ""


def _verify(key: ServedKey, verify: VerifyOption, note: ServedNote, is_stopped: bool) -> _Check:
    """Run a key's option ``verify``."""
    location = key.item["key"]
    # A stopped service cannot be observed. If its port answers, however, another process may still use the old key.
    if is_stopped:
        if verify["port"] is None:
            cause = f"{location}: its services are stopped, so verify.command was not run"
            messages.report(Message("stopped-service-not-verified", cause, place=location))
            return _Check()
        if not served_certificates.is_listening(verify["address"], verify["port"]):
            return _Check()

    first_installed = _find_first_installation(key, note)
    if first_installed:
        verify = {**verify, "timeout": min(verify["timeout"], _FIRST_TIMEOUT)}
    environment = {"KEYOPS_KEY": location.partition("?")[0], "KEYOPS_CERTIFICATE": key.item["certificate"] or ""}
    problem = served_certificates.find_problem(verify, key.ders[0] if key.ders else None, environment)
    if problem is None:
        return _Check(key.identity, served_notes.VERIFIED)
    if is_stopped:
        problem += "; the services in reload and restart are stopped, so name the service that uses this port"

    if first_installed and times.now() - times.parse(first_installed) < _FIRST_GRACE:
        cause = f"{location}: its first certificate is not served yet ({problem})"
        messages.report(Message("first-certificate-not-served", cause, place=location))
    elif first_installed or not note.pending:
        cause = f"{location}: its certificate is not served ({problem})"
        remedy = offer(
            "Configure the service to use it and reload that, or correct verify", "repair_service", key=location
        )
        messages.report(Message("certificate-not-served", cause, remedy, place=location))
    else:
        return _Check(problem=problem)
    return _Check()


def _search(key: ServedKey, note: ServedNote, confirmation: Confirmation) -> _Check:
    """Search the services of a TLS server key without ``verify`` for the old certificate."""
    # Not at the top: importing ssl is slow.
    from . import served_search, service_sockets

    location = key.item["key"]
    sighting = served_search.search(confirmation["units"], key.ders[0], note.key_id)
    if sighting and sighting.certificate == key.ders[0]:
        return _Check(key.identity, served_notes.FOUND)

    only_reloaded = []
    for unit in confirmation["units"]:
        has_started_since = bool(unit["instance"]) and note.instances.get(unit["name"]) not in (
            None,
            "",
            unit["instance"],
        )
        if not (unit["is_restarted"] or has_started_since):
            only_reloaded.append(unit["name"])
    names = " and ".join(only_reloaded or [unit["name"] for unit in confirmation["units"]])
    alternative = ". Or give the item verify, or verify: false if the service cannot be checked"

    if sighting:
        endpoint = sighting.endpoint
        cause = f"{location}: {names} still serves the old certificate on {endpoint.address} port {endpoint.port}"
        repair = offer(
            "Fix what the service's log reports, or restart it, and run this again", "repair_service", key=location
        )
        doubt = Message("old-certificate-served", cause, repair, place=location)
        return _Check(canonical.hash_bytes(sighting.certificate), served_notes.OUTDATED, doubt=doubt)
    is_searched = bool(service_sockets.list_endpoints(confirmation["units"]))
    if only_reloaded and (note.finding == served_notes.OUTDATED or confirmation["was_stolen"] or not is_searched):
        former = "a stolen key" if confirmation["was_stolen"] else "the old certificate"
        cause = f"{location}: {names} was only reloaded, and nothing shows that it has stopped serving {former}"
        if not is_searched:
            cause += ". The host cannot find its sockets"
        text = "Name the service in the item's restart instead of reload, and run this again"
        if all(unit["instance"] for unit in confirmation["units"]):
            text = "Restart the service, and run this again"
        remedy = offer(text, "repair_service", key=location) + alternative
        return _Check(doubt=Message("reload-not-confirmed", cause, remedy, place=location))
    return _Check()


def _conclude(
    key: ServedKey, confirmation: Confirmation, check: _Check, open_store: StoreOpener, state_dir: str
) -> ConfirmationRow:
    """Record what the services have, and return the key's row. It has what could be restored, if that may be needed."""
    row = ConfirmationRow(
        key=key.item["key"],
        is_same_version=key.version == confirmation["version"],
        problem=check.problem,
        is_seen=check.seen == key.identity,
        doubt=check.doubt.dump() if check.doubt else None,
        previous=None,
        obstacle=None,
    )
    if not row["is_same_version"]:
        return row

    has_failed = bool(check.problem) or not confirmation["succeeded"]
    old_note = _read_note(key, state_dir)
    if has_failed:
        note = replace(old_note, actions=confirmation["open_actions"])
    elif check.doubt:
        instances = {unit["name"]: unit["instance"] for unit in confirmation["units"]}
        note = replace(old_note, running=(), actions={}, instances=instances)
        note = replace(note, seen=check.seen, finding=check.finding) if check.seen else note
    else:
        note = _build_loaded_note(key, old_note, check)
    if note != old_note:
        is_on_way_back = has_failed or old_note.version == key.version
        with full_disks.tolerate() if is_on_way_back else contextlib.nullcontext():
            served_notes.write(state_dir, key.item["key"], note)

    if has_failed or (confirmation["is_stopped"] and key.switch and not row["is_seen"]):
        try:
            row["previous"] = _find_previous(key, open_store, state_dir)
        except KeyopsError as error:
            row["obstacle"] = str(error)
    return row


def _build_loaded_note(key: ServedKey, old_note: ServedNote, check: _Check) -> ServedNote:
    """Return the note of a key whose services need no further notification."""
    note = ServedNote(key.key_id, key.version, announced=old_note.announced)
    if check.seen:
        return replace(note, seen=check.seen, finding=check.finding)
    if old_note.seen == key.identity:
        return replace(note, seen=old_note.seen, finding=old_note.finding)
    return replace(note, first_installed=_find_first_installation(key, old_note)) if key.item["verify"] else note


def _find_previous(key: ServedKey, open_store: StoreOpener, state_dir: str) -> Previous:
    """Return what the services had before this key or certificate, or raise an error that says why it is gone."""
    item = key.item
    if not KeyLocation.of_item(item).capabilities.can_restore_previous_key or key.usage not in SIGNING:
        raise StateError("only signing keys in files are restored")

    previous_key = key_restore.find_previous(open_store(), item, state_dir)
    if previous_key:
        return _describe(previous_key.key_id, previous_key.certificates)

    certificates = certificate_restore.find_previous(_to_certificate_item(item), state_dir) if key.certificate else ()
    previous = _describe(key.key_id, certificates)
    note = served_notes.read(state_dir, item["key"])
    if note and note.version == key.version:
        raise StateError("they are the ones that the services last worked with")
    if not certificates or (note and note.version not in ("", previous["version"])):
        raise StateError("this host does not have what the services used before")
    return previous


def _describe(key_id: str, certificates: Sequence[bytes]) -> Previous:
    text = b"".join(pem.write("CERTIFICATE", der) for der in certificates).decode()
    return Previous(key_id=key_id, version=served_notes.compute_version(key_id, certificates), certificate=text)


def _to_certificate_item(item: KeyItem) -> certificate_restore.Item:
    return certificate_restore.Item(
        key=item["key"], passphrase=item["passphrase"], certificate=item["certificate"] or ""
    )


def restore(item: KeyItem, version: str, open_store: StoreOpener, state_dir: str) -> None:
    """Put the previous version back in the key's files. Its services remain pending.

    Raises:
        KeyopsError: That version cannot be restored.
    """
    with rotation_lock.hold(state_dir, check_mode=False):
        key = served_keys.read(item, state_dir)
        previous = _find_previous(key, open_store, state_dir)
        if previous["version"] != version:
            raise StateError("another process has changed the key's files meanwhile")

        if previous["key_id"] == key.key_id:
            certificate_restore.restore(_to_certificate_item(item), state_dir)
            cause, remedy = _describe_rejected(item, state_dir)
            messages.report(Message("rejected-certificate-waits", f"{item['key']}: {cause}", remedy, place=item["key"]))
        else:
            key_restore.restore(open_store(), item, state_dir)
            _report_rejected_successor(item)

        note = served_notes.read(state_dir, item["key"]) or ServedNote("", "")
        with full_disks.tolerate():  # the note is pending already, because the notification has failed
            served_notes.write(state_dir, item["key"], replace(note, version=version, pending=True, announced=""))


def _report_rejected_successor(item: KeyItem) -> None:
    if item["certificate"]:
        path = build_successor_name(rotation_files.build_base_path(item, "certificate"))
        cause = f"{item['key']}: The next rotation installs the rejected certificate again"
        remedy = Remedy(f"to order a new one instead, remove {path}")
        messages.report(Message("rejected-certificate-waits", cause, remedy, place=item["key"]))


def _describe_rejected(item: KeyItem, state_dir: str) -> tuple[str, Remedy]:
    """Return what happens to a rejected certificate of the key in use, and how to discard it."""
    certificate_item = _to_certificate_item(item)
    rejected = uninstalled_certificates.read(state_dir, certificate_item["certificate"])
    if not certificate_restore.was_supplied(rejected):
        return certificate_restore.describe_rejected(certificate_item, state_dir), remedies.NONE
    path = build_successor_name(rotation_files.build_base_path(item, "certificate"))
    remedy = f"To try another certificate, replace that file; to withdraw the change, remove it. Then run {APPLY.name}"
    return f"The next rotation installs {path} again", Remedy(remedy)
