# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Observe a key's services after their notification, and restore what they had before if they reject the key.

Only a signing key is restored, since data may already be encrypted to a new decryption key, and only if its store has a
way back. The controller decides the rest, because it knows the bans and revocations (service_outcomes.py).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from ..._base import messages, remedies
from ..._base.algorithms import SIGNING
from ..._base.errors import KeyopsError, StateError
from ..._base.locations.location import KeyLocation, build_successor_name
from ..._base.messages import Message
from ..._base.playbook_names import ROTATE
from ..._base.remedies import Remedy
from ..._pki.keys import pem
from ..._protocol.key_services import Confirmation, ConfirmationRow, KeyItem, Previous
from ..certification import certificate_restore, served_certificates, uninstalled_certificates
from . import key_restore, rotation_files, rotation_lock, served_keys, served_notes
from .served_keys import ServedKey
from .served_notes import ServedNote
from .store import RestoringStore

#: The most keys that are verified at once. A failing check lasts as long as its timeout.
_MAX_THREADS = 32
#: In seconds. A service may not be configured for its first certificate yet, so that check only warns, and is short.
_FIRST_TIMEOUT = 5

#: Opens the store of a key that can be restored.
StoreOpener = Callable[[KeyItem], RestoringStore]


def confirm(
    items: Sequence[KeyItem],
    confirmations: dict[str, Confirmation],
    open_store: StoreOpener,
    state_dir: str,
) -> list[ConfirmationRow]:
    """Verify the services of the notified keys, and record the versions that they have loaded."""

    def confirm_one(item: KeyItem) -> ConfirmationRow:
        return _verify(served_keys.read(item, state_dir), confirmations[item["key"]], state_dir)

    with ThreadPoolExecutor(_MAX_THREADS) as pool:
        rows = list(pool.map(confirm_one, items))

    with rotation_lock.hold(state_dir, check_mode=False):
        for item, row in zip(items, rows):
            _conclude(served_keys.read(item, state_dir), confirmations[item["key"]], row, open_store, state_dir)
    return rows


def _verify(key: ServedKey, confirmation: Confirmation, state_dir: str) -> ConfirmationRow:
    """Run a key's option ``verify``, if the controller asks for that, and return the key's row."""
    item = key.item
    row = ConfirmationRow(key=item["key"], is_same_version=True, problem=None, previous=None, obstacle=None)
    verify = item["verify"]
    if not verify or not confirmation["verify"] or key.version != confirmation["version"]:
        return row

    # A stopped service cannot be observed. If its port answers, however, another process may still use the old key.
    if confirmation["is_stopped"]:
        if verify["port"] is None:
            cause = f"{item['key']}: its services are stopped, so verify.command was not run"
            messages.report(Message("stopped-service-not-verified", cause, place=item["key"]))
            return row
        if not served_certificates.is_listening(verify["address"], verify["port"]):
            return row

    note = served_notes.read(state_dir, item["key"])
    is_first = note is None or not note.key_id
    if is_first:
        verify = {**verify, "timeout": min(verify["timeout"], _FIRST_TIMEOUT)}
    environment = {"KEYOPS_KEY": item["key"].partition("?")[0], "KEYOPS_CERTIFICATE": item["certificate"] or ""}
    problem = served_certificates.find_problem(verify, key.ders[0] if key.ders else None, environment)
    if problem and confirmation["is_stopped"]:
        problem += "; the services in reload and restart are stopped, so name the service that uses this port"
    if problem and is_first:
        cause = f"{item['key']}: its first certificate is not served yet ({problem})"
        messages.report(Message("first-certificate-not-served", cause, place=item["key"]))
    else:
        row["problem"] = problem
    return row


def _conclude(
    key: ServedKey, confirmation: Confirmation, row: ConfirmationRow, open_store: StoreOpener, state_dir: str
) -> None:
    """Record that the services have the key, or add to its row what could be restored."""
    if key.version != confirmation["version"]:
        row["is_same_version"] = False
    elif confirmation["succeeded"] and not row["problem"]:
        served_notes.write(state_dir, key.item["key"], ServedNote(key.key_id, key.version))
    else:
        note = served_notes.read(state_dir, key.item["key"])
        if note and note.actions != confirmation["open_actions"]:
            served_notes.write(state_dir, key.item["key"], replace(note, actions=confirmation["open_actions"]))
        try:
            row["previous"] = _find_previous(key, open_store, state_dir)
        except KeyopsError as error:
            row["obstacle"] = str(error)


def _find_previous(key: ServedKey, open_store: StoreOpener, state_dir: str) -> Previous:
    """Return what the services had before this key or certificate, or raise an error that says why it is gone."""
    item = key.item
    if not KeyLocation.of_item(item).capabilities.can_restore_previous_key or key.usage not in SIGNING:
        raise StateError("only signing keys in files are restored")

    previous_key = key_restore.find_previous(open_store(item), item, state_dir)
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

        note = served_notes.read(state_dir, item["key"]) or ServedNote("", "")
        served_notes.write(state_dir, item["key"], replace(note, version=version, pending=True))
        if previous["key_id"] != key.key_id:
            key_restore.restore(open_store(item), item, state_dir)
            if item["certificate"]:
                path = build_successor_name(rotation_files.build_base_path(item, "certificate"))
                cause = f"{item['key']}: The next rotation installs the rejected certificate again"
                remedy = Remedy(f"to order a new one instead, remove {path}")
                messages.report(Message("rejected-certificate-waits", cause, remedy, place=item["key"]))
            return
        certificate_restore.restore(_to_certificate_item(item), state_dir)
        cause, remedy = _describe_rejected(item, state_dir)
        messages.report(Message("rejected-certificate-waits", f"{item['key']}: {cause}", remedy, place=item["key"]))


def _describe_rejected(item: KeyItem, state_dir: str) -> tuple[str, Remedy]:
    """Return what happens to a rejected certificate of the key in use, and how to discard it."""
    certificate_item = _to_certificate_item(item)
    rejected = uninstalled_certificates.read(state_dir, certificate_item["certificate"])
    if not certificate_restore.was_supplied(rejected):
        return certificate_restore.describe_rejected(certificate_item, state_dir), remedies.NONE
    path = build_successor_name(rotation_files.build_base_path(item, "certificate"))
    remedy = f"To try another certificate, replace that file; to withdraw the change, remove it. Then run {ROTATE.name}"
    return f"The next rotation installs {path} again", Remedy(remedy)
