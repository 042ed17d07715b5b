# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The simulation's own record of what exists and has happened. None of it is the product's assessment."""

from __future__ import annotations

import base64
import datetime
import os
import re
from dataclasses import dataclass, field
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from simulation import age_format, locations, parcels, pki, services
from simulation.hosts import Host, is_for_decryption
from simulation.mesh import MEMBER_KEY
from simulation.parcels import Parcel
from simulation.player import project
from simulation.staff import STATION
from simulation.token_reader import TokenObject
from simulation.tokens import Token
from simulation.vault_reader import VaultContents
from simulation.world import World

#: The PKCS#8 attribute keyUsage of a key for authentication.
_SIGNING_MARK = bytes.fromhex("0603551d0f310403020780")


@dataclass(eq=False)
class Key:
    """A private key that has existed on a host.

    Attributes:
        name: ``key1``, ``key2`` and so on, in the order of creation. Steps use it, because key IDs are random.
        certificates: By serial number, every certificate of the key that was seen.
        has_messages: Whether anything was encrypted to the key.
        is_loss_accepted: Whether a person has explicitly accepted that the key may be lost.
        is_written_off: Whether a person has asked to write off its archive.
        signs_in_keystore: Whether the key is in a PKCS#12 file together with a certificate for signing.
        original_id: The ID of the Ed25519 key from which the key was converted, or None.
        disk_key: The LUKS recovery key that the key carries, or None.
        is_from_token: Whether the key has ever been on a token.
        is_generated: Whether the key has first appeared during a run.
        was_in_use: Whether it was ever at an item's own location, or at a predecessor's.
        signs: Whether a copy or an item of the key has ever shown that it signs.
        is_ca: Whether it has ever belonged to the item of a CA.
        is_stolen: Whether it is a key of the mesh that a thief has, whatever the product was told.
        is_change_ordered: Whether an operator has ever asked to replace it, or to take it from its location.
        replaced: The true time at which it was first seen as a predecessor.
    """

    name: str
    key_id: str
    private_key: object = field(repr=False)
    certificates: dict[int, x509.Certificate] = field(default_factory=dict, repr=False)
    has_messages: bool = False
    is_loss_accepted: bool = False
    is_written_off: bool = False
    signs_in_keystore: bool = False
    original_id: str | None = None
    disk_key: bytes | None = field(default=None, repr=False)
    is_from_token: bool = False
    is_generated: bool = False
    was_in_use: bool = False
    signs: bool = False
    is_ca: bool = False
    is_stolen: bool = False
    is_change_ordered: bool = False
    replaced: datetime.datetime | None = None


@dataclass(frozen=True)
class Copy:
    """A file or token object with a private key.

    Attributes:
        path: The file's path, or the object's URI as the host spells it. Each host of a shared token has a copy.
        shows_signing: Whether the file or object, or a certificate in its directory, shows that the key signs.
        has_signing_certificate: Whether such a certificate does.
    """

    key: Key
    host: Host
    path: str
    shows_signing: bool
    has_signing_certificate: bool

    @property
    def is_predecessor(self) -> bool:
        """Whether the copy has the name that a rotation gives to an old key."""
        return locations.get_name(self.path).endswith(self.key.key_id[:16])

    @property
    def store(self) -> Token | Path:
        """The token or disk that has the copy."""
        return self.host.token if locations.is_on_token(self.path) else self.host.disk


@dataclass
class Told:
    """What the product was told and has had the chance to store. A backup of the vault has the same.

    Attributes:
        holds: By the ID of each held key, the controller from which the hold was placed.
        users: The pairs of a host's directory and a key ID for which ``provision`` has succeeded.
        first_users: By key ID, the name of the host that was the only one with the key during such a run.
        certificates: The serial numbers of the certificates that were installed during such a run.
        revocations: The serial numbers of the certificates that a run has revoked.
        host_thefts: By the name of each host that was reported as compromised, the IDs of its keys in ``first_users``.
        stolen: The IDs of the keys for which ``compromise`` has succeeded.
        signing: The IDs of the keys that were provisioned for TLS, or refused by the archive because they sign.
        owners: By key ID, the ``key_owner`` of its item, or None, during the last successful ``provision``.
        departed: The owners whose departure has succeeded.
        with_owners: The IDs of the keys that people use on their own devices: delivered and imported ones.
        token_keys: By host name and label, the ID of the key on a token during the last successful ``provision``,
            unless the host was compromised since.
    """

    holds: dict[str, str] = field(default_factory=dict)
    users: set[tuple[Path, str]] = field(default_factory=set)
    first_users: dict[str, str] = field(default_factory=dict)
    certificates: set[int] = field(default_factory=set)
    revocations: set[int] = field(default_factory=set)
    host_thefts: dict[str, list[str]] = field(default_factory=dict)
    stolen: set[str] = field(default_factory=set)
    signing: set[str] = field(default_factory=set)
    owners: dict[str, str | None] = field(default_factory=dict)
    departed: set[str] = field(default_factory=set)
    with_owners: set[str] = field(default_factory=set)
    token_keys: dict[tuple[str, str], str] = field(default_factory=dict)

    def merge(self, backup: Told, newer: Told) -> None:
        """Apply what ``newer`` was told after the backup, except where this was told something else since."""
        for name, own in vars(self).items():
            old, new = getattr(backup, name), getattr(newer, name)
            if isinstance(own, set):
                own.difference_update(old - new)
                own.update(new - old)
                continue
            for subject in old.keys() - new.keys():
                if own.get(subject) == old[subject]:
                    own.pop(subject, None)
            for subject, value in new.items():
                if own.get(subject) == old.get(subject):
                    own[subject] = value


@dataclass
class Rollback:
    """A backup has replaced the vault.

    Attributes:
        path: Where the operator keeps the newer file.
        revoked: ``Ledger.revoked`` at that time.
        is_merged: Whether the vault has the newer file's holders and standing again.
    """

    path: Path
    newer: VaultContents
    newer_told: Told
    backup_told: Told
    revoked: dict[int, x509.Certificate]
    is_accepted: bool = False
    is_merged: bool = False


@dataclass
class State:
    """The world at one moment.

    Attributes:
        files: By path, the content of every file except the vault and the controllers' own state. By URI, a
            description of the private keys with each label on a token; other objects have their kind appended.
        token_objects: By host, the objects on its token.
        deposits: By path, the deposits for the escrow agency.
        revoked: The serial numbers on the CA's CRL.
        ever_revoked: Those that were on it at any time until then, and those of people on a CRL of the mesh.
        issued: The serial numbers of all certificates that were seen until then.
        has_issuer_key: Whether the key of the fleet's CA is in its file or on its token.
        parcels: By path, the files for people that are on the station.
        released: All such files that could be taken at any time until then, oldest first.
        mesh_revoked: By serial number, when a CA of the mesh has revoked a certificate.
        below_banned_cas: The serial numbers of people's certificates whose chain has a banned CA key.
    """

    vault: VaultContents
    files: dict[str, bytes]
    copies: list[Copy]
    crl: x509.CertificateRevocationList | None
    revoked: set[int]
    ever_revoked: set[int]
    issued: set[int]
    token_objects: dict[Host, list[TokenObject]]
    deposits: dict[str, VaultContents]
    has_issuer_key: bool
    parcels: dict[str, Parcel]
    released: list[Parcel]
    mesh_revoked: dict[int, datetime.datetime]
    below_banned_cas: set[int]

    def find_key(self, path: str) -> Key | None:
        """Return the key at this path or URI."""
        return next((copy.key for copy in self.list_copies(path)), None)

    def list_copies(self, path: str) -> list[Copy]:
        """Return the copies at this path, or at this URI in any spelling."""
        name = locations.get_name(path)
        return [copy for copy in self.copies if locations.get_name(copy.path) == name]

    def is_revoked(self, serial: int) -> bool:
        """Return whether a certificate is on a CRL, or is a person's from a banned CA."""
        return serial in self.revoked or serial in self.mesh_revoked or serial in self.below_banned_cas

    def is_on_a_host(self, key: Key) -> bool:
        """Return whether any host has a copy of a key."""
        return any(copy.key is key for copy in self.copies)


@dataclass(frozen=True)
class _FileContent:
    key: object
    has_signing_mark: bool
    certificates: list[tuple[str, x509.Certificate]]


class Ledger:
    """The keys and certificates that have ever existed, and what the product was told.

    Attributes:
        keys: By key ID, in the order of creation.
        forgotten_holds: As ``Told.holds``, those that a restored backup lacks, until the rollback is accepted.
        revoked: By serial number, each certificate that was ever on the CRL.
        stopped_services: By host and key name, the host's ``boots`` when a run left the key's service stopped.
        chainless_files: The content of each certificate file that a recovery has written without a source of its chain.
        lost_token_keys: By token and label, the key that was in use when the token last lost it.
        token_users: By token and label, the names of the hosts that may have used the key, and have not given it up.
        rollbacks: Each restore of the vault, oldest first.
        mesh_chains: Each chain that a member of the mesh has presented.
        people_chains: By serial number, the chain of each certificate from the mesh that was released to a person.
        circulated: The serial numbers of the certificates that were ever on a disk outside a CA's records, also in a
            PKCS#12 file.
        ordered: The serial numbers of the certificates that have first appeared during a run.
        parcel_reader: It knows all pages that the station has written.
    """

    def __init__(self, world: World) -> None:
        """Start an empty record."""
        self.keys: dict[str, Key] = {}
        self.told = Told()
        self.forgotten_holds: dict[str, str] = {}
        self.revoked: dict[int, x509.Certificate] = {}
        self.stopped_services: dict[tuple[Host, str], int] = {}
        #: By each time given as ``keyops_renew_before``, the files that existed then.
        self.files_at_renewal: dict[str, dict[str, bytes]] = {}
        self.chainless_files: set[bytes] = set()
        self.lost_token_keys: dict[tuple[Token, str], Key] = {}
        self.token_users: dict[tuple[Token, str], set[str]] = {}
        #: The pairs of a controller and the ID of a key that it must renew without the vault (checks/overdue.py).
        self.good_standing: set[tuple[str, str]] = set()
        self.rollbacks: list[Rollback] = []
        self.mesh_chains: list[bytes] = []
        self.people_chains: dict[int, bytes] = {}
        self.circulated: set[int] = set()
        self.ordered: set[int] = set()
        self.parcel_reader = parcels.ParcelReader()
        self._released: list[Parcel] = []
        self._world = world
        self._deposits: dict[bytes, VaultContents] = {}
        self._ever_revoked: set[int] = set()
        self._parsed: dict[bytes, _FileContent] = {}

    @property
    def has_unmerged_rollback(self) -> bool:
        """Whether the vault may lack notes that it once had."""
        return not all(rollback.is_merged for rollback in self.rollbacks)

    def add_key(self, private_key: object) -> Key:
        """Return the record of a key, after creating it if the key is new."""
        key_id = pki.compute_key_id(private_key.public_key())
        if key_id not in self.keys:
            self.keys[key_id] = Key(f"key{len(self.keys) + 1}", key_id, private_key)
        return self.keys[key_id]

    def find_issuer(self, signed: x509.Certificate | x509.CertificateRevocationList) -> Key | None:
        """Return the key that has signed a certificate or CRL, if it belongs to a declared CA."""
        cas = [key for key in self.keys.values() if key.is_ca]
        by_id = {x509.SubjectKeyIdentifier.from_public_key(key.private_key.public_key()).digest: key for key in cas}
        return by_id.get(pki.read_issuer_id(signed))

    def forget_lost_revocations(self) -> None:
        """Forget the revocations of which neither the CA nor the vault has a record any more."""
        known = self.told.revocations.union(entry.serial_number for entry in self._world.authority.read_crl() or ())
        self.revoked = {serial: certificate for serial, certificate in self.revoked.items() if serial in known}

    def list_serials(self, state: State, path: str) -> list[int]:
        """Return the serial numbers of the certificates in a file."""
        return [certificate.serial_number for _id, certificate in self._parse(state.files.get(path, b"")).certificates]

    def observe(self) -> State:
        """Read the world's files, and record what is new. People encrypt to every installed certificate at once."""
        world = self._world
        files = (
            _read_files(world.authority.directory) | _read_files(world.desk) | _read_files(world.office.inbox.parent)
        )
        files |= _read_files(world.web_site.directory)
        files.pop(str(world.desk / project.PLAYBOOK), None)  # the player writes it before each run
        vault = VaultContents(world.vault_path)
        on_station = self._find_parcels(vault) if world.staff else {}
        copies = []
        token_objects = {host: host.token.read_objects() for host in world.machines if host.token}
        for host in world.machines:
            if host.token:  # first, so that its keys are known when their certificates are read
                copies += self._find_token_copies(host, token_objects[host])
                files.update(_describe_token(host, token_objects[host]))
            own_files = _read_files(host.directory)
            copies += self._find_copies(host, own_files)
            files.update(own_files)
            if host.has_attached_volume():
                files[str(host.volume.path)] = host.volume.read_version()
        for copy in copies:
            _record_use(copy)
            if copy.is_predecessor and copy.key.replaced is None:
                copy.key.replaced = world.clock.now()
        self._record_mesh_chains(files)
        self._add_keys_from_vault(vault)

        crl = world.authority.read_crl()
        revoked = {entry.serial_number for entry in crl or ()}
        mesh_revoked = self._read_mesh_revocations(files)
        self._ever_revoked = self._ever_revoked | revoked | (mesh_revoked.keys() & self.people_chains.keys())
        issued = set()
        for key in self.keys.values():
            issued.update(key.certificates)
            for serial in revoked.intersection(key.certificates):
                self.revoked[serial] = key.certificates[serial]
        deposits = self._read_deposits(files)
        has_issuer_key = self._has_issuer_key(files)
        return State(
            vault,
            files,
            copies,
            crl,
            revoked,
            self._ever_revoked,
            issued,
            token_objects,
            deposits,
            has_issuer_key,
            on_station,
            self._released,
            mesh_revoked,
            self._find_below_banned_cas(vault),
        )

    def observe_run(self) -> State:
        """Observe the world after a run, which has generated every key and ordered every certificate that is new."""
        known = set(self.keys)
        issued = set().union(*(key.certificates for key in self.keys.values()))
        state = self.observe()
        self.ordered |= state.issued - issued
        for key_id in self.keys.keys() - known:
            self.keys[key_id].is_generated = True
        return state

    def _find_parcels(self, vault: VaultContents) -> dict[str, Parcel]:
        """Return the station's files for people, and learn their keys, which one run both generates and removes."""
        staff = self._world.staff
        files = _read_files(staff.station.directory)
        notes = parcels.read_notes(vault.objects)
        for _id, note in sorted(
            notes.items()
        ):  # the names of working directories are random, and must not set the order
            for delivery in note["deliveries"]:
                for path in sorted(staff.work_directory.glob(f"{delivery['token']}/*.key")):
                    self.add_key(self._parse(files[str(path)]).key)

        found = self.parcel_reader.read(staff, files)
        for path, parcel in found.items():
            self._add_keys_of(parcel)
            if not parcel.is_released and Path(path) in staff.list_waiting("files"):
                self._record_release(parcel, notes[parcel.person_id])
        taken = set(_read_files(staff.taken).values())
        for parcel in self._released:
            parcel.is_taken = parcel.content in taken
        return found

    def _add_keys_of(self, parcel: Parcel) -> None:
        for key_id, private_key in parcel.keys.items():
            key = self.add_key(private_key)
            for certificate in parcel.list_certificates(key_id):
                key.certificates[certificate.serial_number] = certificate
                self.circulated.add(certificate.serial_number)
                key.signs |= pki.allows_signing(certificate)

    def _record_release(self, parcel: Parcel, note: dict) -> None:
        histories = [delivery["file"] for delivery in note["deliveries"] if delivery["cause"] == "history"]
        parcel.is_history = parcel.name in map(os.path.basename, histories)
        added = [delivery["file"] for delivery in note["deliveries"] if delivery["cause"] == "add_device"]
        parcel.is_for_added_device = parcel.name in map(os.path.basename, added)
        parcel.is_released = True
        self._released = [*self._released, parcel]
        for key_id in parcel.keys:
            key = self.keys[key_id]
            key.was_in_use = True
            key.has_messages |= not key.signs
        if self._world.staff.has_private_ca and not parcel.is_history:
            for certificate in parcel.list_certificates():
                issuers = self._list_issuer_certificates(parcel, certificate)
                chain = [link.public_bytes(serialization.Encoding.PEM) for link in (certificate, *issuers)]
                self.people_chains[certificate.serial_number] = b"".join(chain)

    def _list_issuer_certificates(self, parcel: Parcel, certificate: x509.Certificate) -> list[x509.Certificate]:
        """Return the certificates of the CA that has issued one in a file.

        The file must supply them for a key's current certificate. It leaves out the CA of an older one if no trusted
        root vouches for that CA, but the person could still find it elsewhere.
        """
        issuer = self.find_issuer(certificate)
        packed = parcel.list_certificates(issuer.key_id)
        current = parcel.list_certificates(pki.compute_key_id(certificate.public_key()))[0]
        if packed or certificate == current:
            return packed
        return [known for known in issuer.certificates.values() if known.subject == certificate.issuer]

    def _read_mesh_revocations(self, files: dict[str, bytes]) -> dict[int, datetime.datetime]:
        hosts = self._world.mesh.hosts if self._world.mesh else ()
        directories = tuple(f"{host.keys_dir}/" for host in hosts)
        revoked = {}
        for path, content in files.items():
            if path.startswith(directories) and path.endswith("/crl.pem"):
                crl = x509.load_pem_x509_crl(content)
                revoked.update({entry.serial_number: entry.revocation_date_utc for entry in crl})
        return revoked

    def _find_below_banned_cas(self, vault: VaultContents) -> set[int]:
        serials = set()
        for serial, chain in self.people_chains.items():
            cas = map(self.find_issuer, x509.load_pem_x509_certificates(chain))
            if any(vault.has(f"freezes/ban/{ca.key_id}") for ca in cas):
                serials.add(serial)
        return serials

    def _record_mesh_chains(self, files: dict[str, bytes]) -> None:
        for member in self._world.mesh.members if self._world.mesh else ():
            chain = files.get(str(member.manager.get_served_path(MEMBER_KEY)))
            if chain and chain not in self.mesh_chains:
                self.mesh_chains.append(chain)

    def _has_issuer_key(self, files: dict[str, bytes]) -> bool:
        world = self._world
        if world.ca_token:
            keys = [found.private_key for found in world.ca_token.read_objects()]
        else:
            keys = [self._parse(files.get(str(world.authority.key_path), b"")).key]
        key_ids = [pki.compute_key_id(key.public_key()) for key in keys if key]
        return pki.compute_key_id(world.authority.certificate.public_key()) in key_ids

    def _read_deposits(self, files: dict[str, bytes]) -> dict[str, VaultContents]:
        """Return the current deposit and those that were kept under other names."""
        deposits = {}
        for path in self._world.deposit_path.parent.glob(f"{self._world.deposit_path.name}*"):
            if re.search(r"\.db(\.kept-\d+)?$", path.name):
                content = files[str(path)]
                if content not in self._deposits:
                    self._deposits[content] = VaultContents(path)
                deposits[str(path)] = self._deposits[content]
        return deposits

    def _find_token_copies(self, host: Host, objects: list[TokenObject]) -> list[Copy]:
        """Return a token's keys. Of several with one label, as after an interrupted switch, the newest is first."""
        copies = []
        for found in objects:
            if found.private_key:
                key = self.add_key(found.private_key)
                key.is_from_token = True
                signs = "sign" in found.flags
                copies.append(Copy(key, host, host.locate(found.label), signs, has_signing_certificate=False))
        order = list(self.keys.values())
        return sorted(copies, key=lambda copy: -order.index(copy.key))

    def _add_keys_from_vault(self, vault: VaultContents) -> None:
        """Learn the new keys that exist nowhere else: disk keys, and those that the station has given up at once."""
        for key_id, revisions in vault.records.items():
            is_disk_key = revisions[0]["place"].startswith("luks:")
            if key_id not in self.keys and (is_disk_key or revisions[0]["host"] == STATION):
                pkcs8 = vault.decrypt(key_id, self._world.office.agents.values())
                key = self.add_key(serialization.load_der_private_key(pkcs8, None))
                key.disk_key = pkcs8[-71:] if is_disk_key else None

    def list_disk_keys(self, state: State, host: Host) -> list[Key]:
        """Return the disk keys that the vault has under a host's present name, oldest first."""
        archived = [key for key in self.keys.values() if key.disk_key and key.key_id in state.vault.records]
        return [key for key in archived if state.vault.records[key.key_id][0]["host"] == host.name]

    def _find_copies(self, host: Host, files: dict[str, bytes]) -> list[Copy]:
        contents = {}
        for path in sorted(files, key=_remove_random_parts):
            is_state = path.startswith(f"{host.disk}/state/") and not path.startswith(f"{host.disk}/state/people/work/")
            if path.startswith(str(host.disk)) and not is_state:
                contents[path] = self._parse(files[path])
        keys = {path: self.add_key(content.key) for path, content in contents.items() if content.key}

        signing = set()
        for path, content in contents.items():
            for key_id, certificate in content.certificates:
                if key_id not in self.keys:
                    continue
                self.keys[key_id].certificates[certificate.serial_number] = certificate
                if "/ca-records/" not in path:
                    self.circulated.add(certificate.serial_number)
                if pki.allows_signing(certificate):
                    signing.add((os.path.dirname(path), key_id))
                if pki.allows_encryption(certificate) and path.endswith(".pem"):
                    self.keys[key_id].has_messages = True

        copies = []
        for path, key in keys.items():
            has_signing_certificate = (os.path.dirname(path), key.key_id) in signing
            shows_signing = contents[path].has_signing_mark or has_signing_certificate
            copies.append(Copy(key, host, path, shows_signing, has_signing_certificate))
        for path in contents:
            copies += self._find_identities(host, path, files[path], signing)
        return copies

    def _find_identities(self, host: Host, path: str, content: bytes, signing: set[tuple[str, str]]) -> list[Copy]:
        """Return a file's age identities: the first at the file's path, and the others at their locations.

        ``signing`` has the directory and key ID of each certificate that allows signing.
        """
        copies: list[Copy] = []
        for identity in age_format.list_identities(content):
            key = self.add_key(identity)
            key.has_messages = True
            location = f"{path}#age-{key.key_id[:16]}" if copies else path
            signs = (os.path.dirname(path), key.key_id) in signing
            copies.append(Copy(key, host, location, shows_signing=signs, has_signing_certificate=signs))
        return copies

    def _parse(self, content: bytes) -> _FileContent:
        if content not in self._parsed:
            key = None
            has_signing_mark = False
            block = re.search(rb"-----BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)-----END", content)
            if block:
                key = services.load_private_key(content)
                has_signing_mark = _SIGNING_MARK in base64.b64decode(block[1])
            certificates = []
            if b"BEGIN CERTIFICATE-" in content:
                for certificate in x509.load_pem_x509_certificates(content):
                    certificates.append((pki.compute_key_id(certificate.public_key()), certificate))
            self._parsed[content] = _FileContent(key, has_signing_mark, certificates)
        return self._parsed[content]


def _record_use(copy: Copy) -> None:
    """Record what a copy and its item show about a key. That stays true when they are gone."""
    key = copy.key
    name = locations.get_name(copy.path)
    key.signs |= copy.shows_signing
    for item in copy.host.items.values():
        if locations.belongs_to(copy.path, item):
            key.was_in_use |= name == locations.get_name(item["key"]) or name.endswith(key.key_id[:16])
            key.signs |= "usage" in item and not is_for_decryption(item)
            key.is_ca |= item.get("usage") == "certificate_signing"


def _describe_token(host: Host, objects: list[TokenObject]) -> dict[str, bytes]:
    """Return a token's objects as entries of ``State.files``."""
    descriptions: dict[str, list[str]] = {}
    for found in objects:
        suffix = "" if found.kind == "private key" else f" ({found.kind})"
        description = f"{found.file.name} {found.key_id} {sorted(found.flags)}"
        descriptions.setdefault(host.locate(found.label) + suffix, []).append(description)
    return {name: str(sorted(lines)).encode() for name, lines in descriptions.items()}


def _remove_random_parts(path: str) -> str:
    return re.sub("[0-9a-f]{12,}", "", path)


def _read_files(directory: Path) -> dict[str, bytes]:
    files = {}
    for parent, _directories, names in os.walk(directory):
        for name in names:
            with open(f"{parent}/{name}", "rb", buffering=0) as file:
                files[f"{parent}/{name}"] = file.read()
    return files
