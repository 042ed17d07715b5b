# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Wrong notes of each kind, as a faulty job with the archiver's login could store them (docs/formats.md).

The notes are well-formed and about the fleet's real keys, hosts and people, because readers ignore most others.
"""

from __future__ import annotations

import base64
import hashlib
import json
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import kinds
from simulation import pki
from simulation.runner import Simulation

KINDS = {kind.name: kind for kind in kinds.KINDS}
FOREIGN_ADDRESS = "foreign@example.net"
_Notes = Iterator[tuple[str, dict]]


def _hash(value: str | bytes) -> str:
    return hashlib.sha256(value.encode() if isinstance(value, str) else value).hexdigest()


class FaultyJob:
    """A writer of wrong notes. It uses SQL, and none of the collection's writers.

    Attributes:
        host: The host that its notes are about.
        foreign_file: A file on the station that belongs to no delivery.
        foreign_certificate: In base64, a certificate for the key ``foreign_id`` from no CA of the fleet.
    """

    def __init__(self, simulation: Simulation, host: str) -> None:
        """Collect the keys, certificates and people of a fleet with a station."""
        self._world = world = simulation.world
        self.host = host
        self.now = world.clock.now().strftime("%Y-%m-%dT%H:%M:%SZ")
        self.key_ids = list(simulation.ledger.keys)
        self.owners = [host, *world.staff.employees]
        self.digests = []
        for key in simulation.ledger.keys.values():
            self.digests += [_hash(found.public_bytes(Encoding.DER)) for found in key.certificates.values()]
        self.locations = {copy.key.key_id: copy.path for copy in simulation.state.copies if copy.host.name == host}
        self.agent_ids = {path.split("/")[1] for path in self._read("share")}

        self.foreign_file = world.staff.station.disk / "payroll.p12"
        self.foreign_file.write_text("not for sending")
        foreign_key = pki.generate_key()
        pem = world.authority.self_sign("foreign", foreign_key, "key_agreement", days=90)
        der = x509.load_pem_x509_certificate(pem).public_bytes(Encoding.DER)
        self.foreign_id = pki.compute_key_id(foreign_key.public_key())
        self.foreign_digest = _hash(der)
        self.foreign_certificate = base64.b64encode(der).decode()

    def store(self, name: str) -> None:
        """Add the wrong notes of a kind. Those of a series come last in it, and no object is overwritten."""
        kind = KINDS[name]
        added = 0
        for target, members in list(BUILDERS[name](self)):
            path = target
            note = {"format": f"{kind.format}/1", "created": self.now, **members}
            if kind.is_series:
                number = 1 + sum(existing.startswith(target) for existing in self._read(name))
                path = kind.join(target, number)
                if "number" in note:
                    note["number"] = number
            assert kind.matches(path), path
            content = json.dumps(note, sort_keys=True, separators=(",", ":")).encode()
            if path not in self._read(name):
                self._execute("INSERT INTO object(path, content) VALUES (?, ?)", path, content)
                added += 1
        assert added, f"no note of the kind {name} was stored"

    def read_latest(self, name: str) -> dict[str, dict]:
        """Return a kind's notes by path; for a series, its last note by the common start of its paths."""
        kind = KINDS[name]
        latest = {}
        for path, content in self._read(name).items():
            latest[kind.split(path)[0] if kind.is_series else path] = json.loads(content)
        return latest

    def _read(self, name: str) -> dict[str, bytes]:
        rows = self._execute("SELECT path, content FROM object ORDER BY length(path), path")
        return {path: content for path, content in rows if KINDS[name].matches(path)}

    def _execute(self, statement: str, *values: object) -> list[tuple]:
        with closing(sqlite3.connect(self._world.vault_path, isolation_level=None)) as database:
            return database.execute(statement, values).fetchall()


def _about_keys(job: FaultyJob, path: str, **members: object) -> _Notes:
    return ((path.format(key_id), {"key_id": key_id, **members}) for key_id in job.key_ids)


def _about_agents(job: FaultyJob, path: str, **members: object) -> _Notes:
    return ((path.format(agent_id), {"agent_id": agent_id, **members}) for agent_id in job.agent_ids)


def _about_each(names: list[str], path: str, **members: object) -> _Notes:
    return ((path.format(name), members) for name in names)


def _about_host(job: FaultyJob, path: str, **members: object) -> _Notes:
    yield path.format(_hash(job.host)), {"host": job.host, **members}


def _about_hosts_keys(job: FaultyJob, prefix: str, **members: object) -> _Notes:
    for key_id, location in job.locations.items():
        path = f"{prefix}{key_id[:24]}{_hash(job.host)[:16]}"
        yield path, {"key_id": key_id, "host": job.host, "key": location, **members}


def _revise(job: FaultyJob, name: str, **members: object) -> _Notes:
    return ((series, {**note, **members}) for series, note in job.read_latest(name).items())


def _add_entries(series: str, names: list[str], **value: object) -> _Notes:
    yield series, {"since": 1, "entries": [{"name": name, "value": value} for name in names]}


def _remove_entries(job: FaultyJob, name: str) -> _Notes:
    for series, note in job.read_latest(name).items():
        yield from _add_entries(series, [entry["name"] for entry in note["entries"]])


def _list_vacated(job: FaultyJob) -> list[dict]:
    return [{"place": location, "key_id": ""} for location in job.locations.values()]


def _register_as_signing(job: FaultyJob) -> _Notes:
    sample = next(iter(job.read_latest("signing_key").values()))
    return ((f"signing/{key_id}", {**sample, "key_id": key_id}) for key_id in job.key_ids)


def _note_foreign_certificate(job: FaultyJob) -> _Notes:
    for key_id in (job.foreign_id, *job.key_ids):
        path = f"signing/certificate/{key_id[:24]}{_hash('station')[:16]}{job.foreign_digest[:24]}"
        yield path, {"host": "station", "certificate": job.foreign_certificate}


def _note_foreign_chain(job: FaultyJob) -> _Notes:
    for path in job.read_latest("ca_chain"):
        yield path[:-32] + _hash(job.foreign_certificate)[:32], {"certificates": job.foreign_certificate}


def _dismiss_owners(job: FaultyJob) -> _Notes:
    for owner in job.owners:
        yield f"freezes/owner/{_hash(owner)}/", {"key_owner": owner, "reason": "wrong", "state": "left"}


def _misdirect_people(job: FaultyJob) -> _Notes:
    """Give three people a foreign file, address and certificate, respectively, and invent a fourth."""
    job.store("known_certificate")
    notes = job.read_latest("person")
    first, second, third = sorted((note["person"] for note in notes.values()), key=lambda person: person["id"])
    first["deliveries"][-1].update(file=str(job.foreign_file), waiting=[str(job.foreign_file)])
    second.update(addresses=[FOREIGN_ADDRESS], written_addresses=[FOREIGN_ADDRESS])
    for key in third["deliveries"][-1]["keys"]:
        if key["usage"] == "key_agreement":
            key.update(key_id=job.foreign_id, digest=job.foreign_digest)
    yield from notes.items()
    yield (
        f"signing/person/{_hash('foreign')[:32]}",
        {"format": "keyops-person/2", "person": {**second, "id": "foreign"}},
    )


def _describe_foreign_files(job: FaultyJob) -> _Notes:
    """Describe each of the host's keys as a team's, with a foreign file in place of its own."""
    foreign = str(job.foreign_file)
    entries = []
    for key in (*job.locations.values(), foreign):
        value = {"key": key, "match": "", "format": "combined", "is_encrypted": False, "services": ["foreign"]}
        value.update(files={"certificate": foreign}, trust_files={"ca_file": foreign})
        entries.append({"name": key, "value": {**value, "is_in_inventory": False, "playbook": "foreign.yml"}})
    yield f"places/items/{_hash(job.host)}/", {"since": 1, "entries": entries}


def _hold_request(job: FaultyJob) -> _Notes:
    request = {"host": job.host, "certificate": str(job.foreign_file), "key_id": job.foreign_id, "reference": "1"}
    return _add_entries(f"signing/pending/{_hash(job.host)[:32]}", ["1 1"], **request, is_abandoned=False)


#: By kind, the function that yields the path or series of each wrong note, with its members.
BUILDERS: dict[str, Callable[[FaultyJob], _Notes]] = {
    "signing_key": _register_as_signing,
    "known_certificate": _note_foreign_certificate,
    "ban": lambda job: _about_keys(job, "freezes/ban/{}", reason="wrong", host=""),
    "freeze": lambda job: _about_keys(job, "freezes/{}/", number=1, state="frozen", reason="wrong", evidence=[]),
    "alarm": lambda job: _about_keys(job, "freezes/alarm/{}", reason="wrong"),
    "alarms_complete": lambda _job: _about_each(["0"], "freezes/alarm/{}", key_id="0", reason="wrong"),
    "revocation": lambda job: _about_each(job.digests, "signing/revoked/{}", by="operator"),
    "reported_revocation": lambda job: _about_each(job.digests, "signing/reported/{}"),
    "affected_ca": lambda job: _about_keys(job, "signing/affected/{}"),
    "tainted_ca": lambda job: _about_each(job.key_ids, "signing/tainted/{}"),
    "departed_key": lambda job: _about_keys(job, "freezes/departed/{}", key_owner=job.host),
    "owner_journal": lambda job: _add_entries("freezes/owner/unfinished", job.owners, added=job.now),
    "owner_steps": lambda job: _add_entries("freezes/owner/steps", job.owners, added=job.now),
    "owner_state": _dismiss_owners,
    "host_state": lambda job: _about_host(job, "freezes/host/{}/", state="retired", reason="wrong"),
    "agent_state": lambda job: _about_agents(job, "freezes/agent/{}/", state="lost", proof=""),
    "handover_state": lambda job: _about_agents(job, "freezes/successor/{}/", state="pending", detail=""),
    "record": lambda job: _revise(job, "record", key_owner=FOREIGN_ADDRESS, certificates=[job.foreign_certificate]),
    "key_holder": lambda job: _about_each(job.key_ids, "places/holder/{}/", host="foreign"),
    "key_locations": lambda job: _about_host(job, "places/{}/", number=1, keys=_list_vacated(job)),
    "file_form": lambda job: _about_each(
        [_hash(key_id + _hash(job.host)) for key_id in job.key_ids],
        "places/form/{}/",
        place="/foreign",
        encoding="traditional-der",
        alias="foreign",
        profile="legacy",
    ),
    "location_summary": lambda job: _about_host(job, "places/summary/{}/", last_note=1, keys=[]),
    "indexed_hosts": lambda job: _about_each(["indexed"], "places/{}/", hosts=[job.host]),
    "item_descriptions": _describe_foreign_files,
    "token_user": lambda job: _revise(job, "token_user", host="foreign"),
    "token_keys": lambda job: _add_entries(
        f"signing/token/{_hash(job.host)[:32]}", [*job.locations.values()], key_id=""
    ),
    "shared_key_hosts": lambda job: _remove_entries(job, "shared_key_hosts"),
    "observed_keys": lambda job: _remove_entries(job, "observed_keys"),
    "observed_ca": lambda job: _remove_entries(job, "observed_ca"),
    "delivered_cas": lambda job: _remove_entries(job, "delivered_cas"),
    "address_hosts": lambda job: _add_entries(
        f"signing/address/{_hash(FOREIGN_ADDRESS)[:32]}", [job.host], added=job.now
    ),
    "withheld_revocations": lambda job: _add_entries("signing/ca/withheld", job.digests, added=job.now),
    "open_requests": _hold_request,
    "pki_engines": lambda job: _add_entries("signing/ca/engines", ["foreign"], added=job.now),
    "key_owner": lambda job: _about_hosts_keys(job, "signing/owner/", key_owner=FOREIGN_ADDRESS),
    "replaced_key": lambda job: _about_hosts_keys(job, "signing/replaced/", successor=job.foreign_id),
    "fresh_successor": lambda job: _about_keys(job, "signing/fresh/{}", successor=job.foreign_id),
    "person_name": lambda job: _revise(job, "person_name", addresses=[FOREIGN_ADDRESS], former_owners=[job.host]),
    "person": _misdirect_people,
    "chosen_certificate": lambda job: _revise(job, "chosen_certificate", certificate=job.foreign_certificate),
    "managed_key": lambda job: _about_host(
        job, "signing/managed/{}/" + "0" * 48, key=str(job.foreign_file), certificate=str(job.foreign_file)
    ),
    "certificate_issuer": lambda job: _about_each(job.digests, "signing/issuer/{}", issuer_id=job.foreign_id),
    "ca_chain": _note_foreign_chain,
    # These are merely damaged: the fleet has no disks, and the others are ciphertext or are linked by digests.
    "disk_slots": lambda job: _about_host(job, "freezes/disk/{:.32}"),
    "sealed_key": lambda job: _about_keys(job, "sealed/{}"),
    "share": lambda job: _about_agents(job, "shares/{}/" + job.foreign_digest),
    "layered_share": lambda job: _about_agents(job, "layered/{}/" + job.foreign_digest),
    "delivery": lambda job: _about_host(job, "deliveries/{}/" + job.foreign_digest),
    "event": lambda job: _revise(job, "event", action="compromise"),
}
