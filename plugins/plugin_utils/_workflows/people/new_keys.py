# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, archive and certify the keys of started deliveries, with the provisioning pass.

A person's keys go on to their file only if all of them have a certificate, and each signing key was generated in the
delivery's own working directory.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import IssuerRefused, OptionError, SigningUsageRefused
from ....module_utils._base.remedies import offer
from ....module_utils._protocol._people_keys import PackedKey
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_certificate import WaitingRow
from ..._ansible import misspelt_variables
from ..._ansible.managed_host import Placement
from ..._certificates import delivered_keys, held_orders, observed_certificates
from ..._lifecycle.declaration import declared_keys, module_items
from ..._lifecycle.provisioning import first_pass
from ..._lifecycle.provisioning.pass_results import PassOutcome
from ..._lifecycle.provisioning.provisioning_pass import PassSettings
from ..._state.ledger import certificates_in_use, delivered_certificates, holders
from ..._state.ledger.entries import owner_notes
from ..._state.ledger.held_request import HeldRequest
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.ledger.person import Delivery, Person
from . import archived_keys, certified_addresses, issuer_lifetimes, revocation_sources
from .key_entries import KeyPaths
from .packing import Parcel
from .people_run import PeopleRun
from .staff_list import Row


@dataclass(frozen=True)
class Job:
    """A started delivery. By entry, it has each key's files and its item of ``keyops_keys``."""

    person: Person
    delivery: Delivery
    paths: Mapping[str, KeyPaths]
    items: Mapping[str, dict[str, Any]] = field(repr=False)


@dataclass
class WaitingCsrs:
    """The CSRs that errands must submit.

    Attributes:
        items: For each of those CSRs, its item without the issuer, which may have secrets.
        entries: For each of those CSRs, the position of its entry, which has that issuer.
        people: The IDs of the people whose files wait for them, or for a CA's approval.
    """

    rows: list[WaitingRow] = field(default_factory=list)
    items: list[dict[str, Any]] = field(default_factory=list)
    entries: list[int] = field(default_factory=list)
    people: set[str] = field(default_factory=set)


def build_job(run: PeopleRun, person: Person, delivery: Delivery) -> Job:
    """Return the keys to provide for a delivery."""
    row = Row(
        person.id, delivery.name, delivery.addresses, written_addresses=delivery.written_addresses, upn=delivery.upn
    )
    paths = {}
    items = {}
    for entry in delivery.entries:
        paths[entry] = KeyPaths.from_stem(f"{run.locate_work(delivery)}/{delivery.name_key(entry)}")
        item = run.settings.entries[entry].build_item(row, paths[entry])
        items[entry] = {**item, "lost": "replace"}  # nobody has had such a key yet
    return Job(person, delivery, paths, items)


def provision(
    run: PeopleRun, jobs: Sequence[Job], issuer_problems: Mapping[str, ErrorRow] | None, csrs: WaitingCsrs
) -> list[Parcel]:
    """Run one pass for these deliveries, and return those that are complete. Problems are recorded in ``run``.

    Args:
        issuer_problems: By key, why its errand has obtained no certificate; None before those errands.
        csrs: Receives the CSRs that wait for that role.
    """
    try:
        lists = _build_lists(run, jobs)
    except OptionError as error:
        if len(jobs) == 1:
            run.record_problem(jobs[0].person.id, error.build_row())
            return []
        return [parcel for job in jobs for parcel in provision(run, [job], issuer_problems, csrs)]

    connection = run.connect()
    host = replace(run.host, connection=connection)
    settings = PassSettings(run.settings.archiving, Placement())
    provisioning = first_pass.Provisioning(host, connection, lists, settings, _withhold_first_keys(run, jobs))
    outcome = first_pass.provision(provisioning).outcome
    for operation in outcome.list_all():
        run.changed |= operation.changed

    key_ids = {row["key"]: row["key_id"] for row in outcome.generated.rows if row["key_id"]}
    if not outcome.fatal:
        _record_owners(run, jobs, key_ids)
    waiting = {row["key"]: row for row in outcome.waiting}
    # After the errands, a CSR is still among them if its issuer has failed, or has left it pending.
    unanswered = {
        key: row
        for key, row in waiting.items()
        if issuer_problems is None or key in issuer_problems or not held_orders.is_pending(row["held"])
    }
    complete = []
    noted = []
    for job in jobs:
        held = _list_held(job, outcome)
        problem = _find_error(job, outcome, unanswered, issuer_problems)
        if problem:
            run.record_problem(job.person.id, problem)
        elif any(paths.key in unanswered for paths in job.paths.values()):
            _add_waiting(run, job, waiting, csrs)
        elif held:
            csrs.people.add(job.person.id)
        else:
            complete.append(replace(job, delivery=replace(job.delivery, held=())))
        if (held or _is_certified(job, outcome)) and not outcome.fatal:
            noted.append(run.people[job.person.normalized_id].with_delivery(replace(job.delivery, held=held)))
    run.save(noted)

    installed = outcome.certified.installed if outcome.certified else {}
    certificates_in_use.record_delivery(
        host.required_vault, host.name, map(observed_certificates.read_certificate, installed.values())
    )
    known = delivered_certificates.find(host.required_vault, list(key_ids.values())) if complete else {}
    parcels = [_build_parcel(run, job, key_ids, installed, known) for job in complete]
    return _select_own_keys(run, [parcel for parcel in parcels if parcel])


def _build_lists(run: PeopleRun, jobs: Sequence[Job]) -> dict[str, list[Any]]:
    """Return, by module, the validated option ``keys`` for these deliveries."""
    items = [item for job in jobs for item in job.items.values()]
    has_groups = bool(run.settings.archiving["recovery_groups"])
    return module_items.build_pass_lists(declared_keys.read(items), run.settings.issuer, has_groups, notifies=False)


def _withhold_first_keys(run: PeopleRun, jobs: Sequence[Job]) -> dict[str, ErrorRow]:
    """Return an error for each key of a person's first delivery, if the station has a misspelt variable."""
    first_jobs = [job for job in jobs if job.delivery.number == 1]
    keys = [paths.key for job in first_jobs for paths in job.paths.values()]
    return misspelt_variables.withhold(keys, run.host.find_unknown_variables)


def _record_owners(run: PeopleRun, jobs: Sequence[Job], key_ids: Mapping[str, str]) -> None:
    """Record the signing keys' owners, so that a departure finds them. An archive record already names its owner."""
    owners = {}
    for job in jobs:
        for entry, paths in job.paths.items():
            if run.settings.entries[entry].usage in SIGNING:
                owners[paths.key] = job.person.id
    locations = {key_id: location for location, key_id in key_ids.items()}
    owner_notes.record(run.vault, run.host.name, locations, owners)


def _list_held(job: Job, outcome: PassOutcome) -> tuple[HeldRequest, ...]:
    """Return the requests for a delivery's keys that the CA holds for approval, or has denied."""
    keys = {paths.key for paths in job.paths.values()}
    return tuple(HeldRequest.of(row["held"]) for row in outcome.certificate_rows if row["held"] and row["key"] in keys)


def _is_certified(job: Job, outcome: PassOutcome) -> bool:
    """Return whether all keys of a delivery have their certificates."""
    installed = outcome.certified.installed if outcome.certified else {}
    return all(paths.key in installed for paths in job.paths.values())


def _find_error(
    job: Job, outcome: PassOutcome, waiting: Mapping[Any, WaitingRow], issuer_problems: Mapping[str, ErrorRow] | None
) -> ErrorRow | None:
    """Return the first problem of a delivery's keys, with entry names for paths so that equal errors are grouped."""
    if outcome.fatal and outcome.fatal.failure:
        return outcome.fatal.failure.build_row()
    for entry, paths in job.paths.items():
        location = paths.key
        error = outcome.errors.get(location)
        if not error and location in waiting and issuer_problems is not None:
            unanswered = IssuerRefused("it has no certificate yet", offer("run this again", "repeat"))
            error = {**issuer_problems.get(location, unanswered.build_row()), "class": IssuerRefused.__name__}
        if error:
            message = error["message"].replace(f"{paths.certificate}: ", "").replace(f"{location}: ", "")
            return {**error, "message": f"{entry}: {message}"}
    return None


def _add_waiting(run: PeopleRun, job: Job, waiting: Mapping[Any, WaitingRow], csrs: WaitingCsrs) -> None:
    csrs.people.add(job.person.id)
    for entry, paths in job.paths.items():
        if paths.key in waiting:
            csrs.rows.append(waiting[paths.key])
            csrs.items.append({name: value for name, value in job.items[entry].items() if name != "issuer"})
            csrs.entries.append(run.settings.entries[entry].position)


def _build_parcel(
    run: PeopleRun, job: Job, key_ids: Mapping[str, str], installed: Mapping[str, str], known: Mapping[str, list[str]]
) -> Parcel | None:
    """Return the content of a delivery's file, or record a problem if a key lacks a usable certificate.

    Args:
        installed: By location, each key's certificate as PEM.
        known: By key ID, the certificates that the vault has. Only those of decryption keys come with their CAs'.
    """
    more: list[str] = []
    for paths in job.paths.values():
        key_id = key_ids.get(paths.key, "")
        more += certified_addresses.select_deliverable(known.get(key_id, []), key_id, job.delivery.addresses)
    for error in certified_addresses.list_errors(job.paths, installed, job.delivery.addresses):
        run.record_problem(job.person.id, error)
    for entry, paths in job.paths.items():
        if pem := installed.get(paths.key):
            revocation_sources.check_certificate(run, job.person, job.delivery, entry, pem, paths.certificate)
            more = revocation_sources.omit_held_back(more, pem)
    if job.person.id in run.progress["problems"]:
        return None

    delivered = []
    packed = []
    for entry, paths in job.paths.items():
        key_id = key_ids.get(paths.key, "")
        certificate = observed_certificates.read_certificate(installed.get(paths.key, ""), key_id)
        if certificate is None:
            error = IssuerRefused(
                f"{paths.certificate} has no certificate of its key", offer("run this again", "repeat")
            ).build_row()
            run.record_problem(job.person.id, error)
            return None

        issuer = run.settings.entries[entry].get_issuer(run.settings.issuer)
        messages.report(*issuer_lifetimes.inspect(issuer, installed[paths.key]))
        usage = run.settings.entries[entry].usage
        delivered.append(archived_keys.describe_key(certificate, entry, usage))
        packed.append(
            PackedKey(key=paths.key, key_id=key_id, usage=usage, certificate=paths.certificate, more_certificates=more)
        )
    keys = delivered_keys.add_issuers(run.vault, delivered)
    return Parcel(job.person.normalized_id, replace(job.delivery, keys=keys), packed)


def _select_own_keys(run: PeopleRun, parcels: Sequence[Parcel]) -> list[Parcel]:
    """Return the deliveries whose keys the vault has recorded only in their own working directory.

    So a key that was put there is not handed over, and a signing key reaches no second file.
    """
    key_ids = [key["key_id"] for parcel in parcels for key in parcel.keys]
    locations = holders.find_origins(KeyEvidence(run.vault, key_ids))

    own = []
    for parcel in parcels:
        foreign = [key["key"] for key in parcel.keys if locations[key["key_id"]] != {(run.host.name, key["key"])}]
        if not foreign:
            own.append(parcel)
            continue
        remedy = offer("Move that file away, and run this again", "move_file", path=foreign[0])
        cause = f"{foreign[0]} was not generated for this delivery, so it is not handed over"
        run.record_problem(run.people[parcel.person_id].id, SigningUsageRefused(cause, remedy).build_row())
    return own
