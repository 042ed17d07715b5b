# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn the keys of deliveries into files that can be taken. The order ensures that a key leaves the station once.

1. The station writes the file and the page in the working directory, from which they are not taken.
2. The export is logged, and the delivery's note names the file. From now on, these keys enter no other file.
3. The key files are removed. That of a decryption key stays unless today's agents can recover it; so does the file.
4. The station moves the file and the page to where they are taken, and the note says so.
"""

from __future__ import annotations

import posixpath
from collections.abc import Sequence
from dataclasses import dataclass, replace

from ....module_utils._base import messages
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._protocol import _people_keys as protocol
from ..._ansible import task_messages
from ..._ansible.host_reply import explain_malformed_reply
from ..._lifecycle.removal import people_evidence
from ..._state.ledger import host_claims
from ..._state.ledger.person import Cause, Delivery, Person, Stage
from . import ca_certificates, file_names, key_files, profiles, summary
from .people_run import PeopleRun

_MAX_NAMED_PEOPLE = 10
_ROW_FIELDS = {"token": str, "digest": str, "error": object, "advice": list}


@dataclass(frozen=True)
class Parcel:
    """A delivery whose ``keys`` are complete, with their key files in the same order. ``person_id`` is normalized."""

    person_id: str
    delivery: Delivery
    keys: Sequence[protocol.PackedKey]


@dataclass(frozen=True)
class Written:
    """A delivery at the stage WRITTEN, with the state of its working directory. ``person_id`` is normalized."""

    person_id: str
    delivery: Delivery
    work: protocol.Work


def write(run: PeopleRun, parcels: Sequence[Parcel]) -> list[Written]:
    """Write and record the files of different people (steps 1 and 2), and return the successful deliveries."""
    if not parcels:
        return []
    parcels = [replace(parcel, delivery=_locate(run, parcel)) for parcel in parcels]
    recipient = run.settings.recipient
    cas = ca_certificates.collect(run)
    request = protocol.PackRequest(
        recipient=canonical.encode_base64(recipient) if recipient else None,
        packages=[_build_package(run, parcel, cas) for parcel in parcels],
    )
    reply = run.host.connection.call(protocol.PACK, request)  # 1
    run.changed = True
    with explain_malformed_reply("its files"):
        for row in reply.results:
            canonical.check_fields(row, _ROW_FIELDS, "a file")
        rows = {row["token"]: row for row in reply.results}
        canonical.check_fields(rows, {parcel.delivery.token: dict for parcel in parcels}, "the files")

    written = []
    people_by_advice: dict[Message, list[str]] = {}
    for parcel in parcels:
        row = rows[parcel.delivery.token]
        person = run.people[parcel.person_id]
        for message in task_messages.read_from_host(row["advice"]):
            people_by_advice.setdefault(message, []).append(person.id)
        if row["error"]:
            run.record_problem(person.id, row["error"])
            continue
        delivery = _advance(replace(parcel.delivery, digest=canonical.check_digest(row["digest"])), Stage.WRITTEN)
        keys = {key["key"]: key["key_id"] for key in parcel.keys}
        written.append(
            Written(parcel.person_id, delivery, protocol.Work(keys=keys, digest=row["digest"], is_released=False))
        )

    for message, person_ids in people_by_advice.items():
        names = join_first(person_ids, _MAX_NAMED_PEOPLE)
        messages.report(replace(message, cause=f"{names}: {message.cause}", place=names))
    _log_exports(run, written)  # 2
    run.save(run.people[item.person_id].with_delivery(item.delivery) for item in written)
    return written


def _locate(run: PeopleRun, parcel: Parcel) -> Delivery:
    """Return the delivery with the paths from which its files and its page will be taken."""
    person = run.people[parcel.person_id]
    name = file_names.name_delivery(person, parcel.delivery)
    names = file_names.name_files(person, parcel.delivery, _get_profile(run, parcel).has_file_per_key)
    directory = run.observed.station["directory"]
    files = tuple(posixpath.join(directory, protocol.FILES, file_name) for file_name in names)
    page = posixpath.join(directory, protocol.PAGES, f"{name}.txt.p7m" if run.settings.recipient else f"{name}.txt")
    page_key_id = key_id_of_certificate(run.settings.recipient) if run.settings.recipient else ""
    return replace(
        parcel.delivery,
        file=files[0],
        further_files=files[1:],
        page=page,
        waiting=(*files, page),
        page_key_id=page_key_id,
    )


def _get_profile(run: PeopleRun, parcel: Parcel) -> profiles.Profile:
    return profiles.PROFILES[run.plan.rows[parcel.person_id].profile or run.settings.default_profile]


def _build_package(run: PeopleRun, parcel: Parcel, cas: list[str]) -> protocol.Package:
    return protocol.Package(
        token=parcel.delivery.token,
        profile=_get_profile(run, parcel).export_profile,
        keys=list(parcel.keys),
        page=describe_page(run.people[parcel.person_id], parcel.delivery, run.settings.page_text),
        ca_certificates=cas,
    )


def describe_page(person: Person, delivery: Delivery, own_steps: str) -> protocol.PageText:
    """Return what a delivery's page states."""
    if delivery.is_history:
        kinds = {order.kind for order in person.list_orders_of(delivery)}
        is_for_added_device = kinds == {Cause.ADD_DEVICE}
        # Any other device has got its current keys in the order's first file.
        current = [key for _delivery, key in person.find_current().values()] if Cause.ADD_DEVICE in kinds else []
    else:
        is_for_added_device = delivery.cause is Cause.ADD_DEVICE
        current = list(delivery.keys)
    return protocol.PageText(
        id=person.id,
        name=person.name,
        addresses=list(person.addresses),
        file_names=[posixpath.basename(path) for path in delivery.files],
        is_history=delivery.is_history,
        is_for_added_device=is_for_added_device,
        is_after_loss=_is_after_loss(person, delivery),
        current_key_ids=[key.key_id for key in current],
        own_steps=own_steps,
    )


def _is_after_loss(person: Person, delivery: Delivery) -> bool:
    """Return whether a delivery has the first keys after a lost device, or replaces such a one that never arrived."""
    if delivery.cause is not Cause.RESEND:
        return delivery.cause is Cause.LOST_DEVICE
    skipped = (Cause.RESEND, Cause.HISTORY, Cause.ADD_DEVICE)
    causes = [earlier.cause for earlier in person.deliveries if earlier.cause not in skipped]
    return causes[-1:] == [Cause.LOST_DEVICE]


def _advance(delivery: Delivery, stage: Stage) -> Delivery:
    return replace(delivery, stage=stage, updated=times.format_time(times.now()))


def _log_exports(run: PeopleRun, written: Sequence[Written]) -> None:
    keys = []
    for item in written:
        for key_id, path in item.delivery.files_by_key_id.items():
            keys.append((key_id, f"pkcs12 {posixpath.basename(path)}"))
    if keys:
        event_keys = host_claims.list_event_keys(run.vault, run.host.name, keys)
        run.host.log.write("export", "success", event_keys, "files for people")


def release(run: PeopleRun, written: Sequence[Written]) -> None:
    """Remove the key files, and move each file and page to where they are taken (steps 3 and 4)."""
    removals = {}
    for item in written:
        removals.update(people_evidence.collect_delivered(item.delivery, item.work))
    errors = key_files.remove(run, removals)  # 3

    emptied = []
    for item in written:
        own_errors = [errors[location] for location in item.work["keys"] if location in errors]
        if own_errors:
            run.record_problem(run.people[item.person_id].id, own_errors[0])
        else:
            emptied.append(item)

    releases = [
        protocol.Release(token=item.delivery.token, files=list(item.delivery.files), page=item.delivery.page)
        for item in emptied
    ]
    errors = run.change_station(protocol.ChangeRequest(release=releases))  # 4
    ready: dict[str, Person] = {}
    for item in emptied:
        person = ready.get(item.person_id, run.people[item.person_id])
        if item.delivery.token in errors:
            run.record_problem(person.id, errors[item.delivery.token])
            continue
        ready[item.person_id] = person.with_delivery(_advance(item.delivery, Stage.READY))
        run.record_event(summary.describe_delivery(item.delivery), [person.id])
    run.save(ready.values())
