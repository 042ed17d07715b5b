# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record in the vault which certificate each key of a host had when a run last saw it, for the status.

These are unverified claims of hosts. Reports, a warning and a departure's check for undeclared services depend on them,
and they stand in for notes that earlier releases did not write (holders.py, holdings.py). A failure to write is only a
warning, and the next run makes up for it.
"""

from __future__ import annotations

import contextlib
import datetime
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import asdict, dataclass, field
from typing import Any, get_type_hints

from .....module_utils._base import messages
from .....module_utils._base.errors import FormatError, VaultError, VaultReadOnly
from .....module_utils._base.formats import canonical, paths, periods, times
from .....module_utils._base.formats.canonical import check_digest
from .....module_utils._base.locations import spellings
from .....module_utils._base.locations.location import KeyLocation
from .....module_utils._base.messages import Message
from .....module_utils._base.playbook_names import APPLY
from .....module_utils._protocol.key_services import CrlDates
from ...log import event_log
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault
from .. import certificate_chains
from ..held_request import HeldRequest
from . import managed_keys, notes

#: How long the time of a sighting is kept, so that a repeated run writes nothing.
_SIGHTING_PERIOD = datetime.timedelta(days=1)
_MAX_CRLS = 1000
_MAX_VANISHED_KEYS = 10


@dataclass(frozen=True)
class Certificate:
    """The facts about an installed certificate.

    Attributes:
        ca_id: Its authority key identifier in hexadecimal, or empty.
        chain_not_after: When the CA certificates that are installed with it expire, or empty.
        recipients: Its email addresses, separated by spaces, if it allows encryption.
        is_self_signed: Whether it is its own issuer, as a root certificate is.
        chain: The CA certificates that are installed with it.
    """

    key_id: str
    digest: str
    issuer: str
    ca_id: str
    not_before: str
    not_after: str
    chain_not_after: str
    recipients: str = ""
    is_self_signed: bool = False
    chain: certificate_chains.Chain = ()


@dataclass
class ObservedKey:
    """A key that should have a certificate, or any key that was rolled back or is lost.

    Attributes:
        certificate: None if no run has seen one, or the last one found it or its key missing.
        ahead: The value of ``keyops_rotate_ahead``.
        is_pending: Its services have not been observed with this certificate.
        seen: When a run found the key itself; empty if the last one did not. It is stored only without a certificate.
        missing_after: The number of the last event when a run last found the key missing, or 0. The status takes a
            later recovery as a sighting. Only vault servers need it, because a recovery cannot write these notes there.
        restored: The digest of the certificate that a rollback has put back; empty for a key that needs none.
        is_reassigned: The key is that of a person who has left, and its item names another owner.
        former_ca: The digest of the certificate, if its CA's host now has another key or chain.
        certified_key: The ID of the key that last had a certificate here. It is stored only without a certificate.
        seen_key: The ID of the key that was ``seen``. It is stored only with ``certified_key``, or with the certificate
            of another key.
        crls: By key identifier, the CRLs in the item's ``crl_file``.
        held: The request for its next certificate, if the CA holds it for approval or has denied it.
        vanished_keys: The IDs of the latest certified keys that were gone when a run generated a key in their place.
        replaced_key: The ID of the key that an unfinished switch has replaced. Its services may still use that.
        is_unmanaged: Its item had ``state: unmanaged``, so its certificate is no longer followed.
        refused_for: The digest of the certificate, if the last run has refused the one that was to replace it.
        is_missed_now: This run has not found the key. It is not stored.
    """

    certificate: Certificate | None = None
    ahead: str = f"{periods.DEFAULT_AHEAD_DAYS}d"
    has_services: bool = False
    is_pending: bool = False
    seen: str = ""
    missing_after: int = 0
    restored: str | None = None
    is_reassigned: bool = False
    former_ca: str = ""
    certified_key: str = ""
    seen_key: str = ""
    crls: dict[str, CrlDates] = field(default_factory=dict)
    held: HeldRequest | None = None
    vanished_keys: list[str] = field(default_factory=list)
    replaced_key: str = ""
    is_unmanaged: bool = False
    refused_for: str = ""
    is_missed_now: bool = field(default=False, compare=False)

    @property
    def is_rolled_back(self) -> bool:
        """Whether the key still has what was restored after its services rejected a change."""
        return self.restored == self._get_digest()

    def set_rolled_back(self) -> None:
        """Note that the present key and certificate are restored ones. Any other certificate ends that."""
        self.restored = self._get_digest()

    @property
    def has_former_ca(self) -> bool:
        """Whether the key still has the certificate whose CA a run has found changed."""
        return self.certificate is not None and self.former_ca == self.certificate.digest

    def set_former_ca(self, has_changed: bool) -> None:
        """Note whether the CA of the present certificate has changed."""
        self.former_ca = self._get_digest() if has_changed else ""

    @property
    def has_refused_successor(self) -> bool:
        """Whether the key still has the certificate whose replacement a run has refused."""
        return self.certificate is not None and self.refused_for == self.certificate.digest

    def set_refused_successor(self, is_refused: bool) -> None:
        """Note whether the certificate that was to replace the present one is refused."""
        self.refused_for = self._get_digest() if is_refused else ""

    def _get_digest(self) -> str:
        return self.certificate.digest if self.certificate else ""

    def set_found(self, key_id: str | None) -> None:
        """Take over which key this run has found, if any."""
        if key_id and not (self.certificate and self.certificate.key_id == key_id):
            self.replaced_key = ""  # the switch was that of another key
        self.is_missed_now = not key_id
        self.seen_key = key_id or ""
        if not key_id:
            self.seen = ""
        elif not self.seen or times.now() - times.parse(self.seen) >= _SIGHTING_PERIOD:
            self.seen = times.format_time(times.now())

    def note_generated(self) -> None:
        """Note that this run has generated the key, because there was none."""
        former = self.certificate.key_id if self.certificate else self.certified_key
        if former and former not in self.vanished_keys:
            self.vanished_keys = [*self.vanished_keys, former][-_MAX_VANISHED_KEYS:]

    def set_certificate(self, certificate: Certificate | None) -> None:
        """Take over what a certificate file has. If that lacks the chain, keep what is known from another file."""
        is_same = certificate and self.certificate and certificate.digest == self.certificate.digest
        if not is_same or (certificate and certificate.chain_not_after):
            self.certificate = certificate


@dataclass(frozen=True)
class CertificateChange:
    """A location's recorded certificate has become another, or ``present`` is None because it has none now."""

    location: str
    former: Certificate
    present: Certificate | None


_changes: ContextVar[list[CertificateChange] | None] = ContextVar("certificate_changes", default=None)

#: By key reference.
ObservedKeys = dict[str, ObservedKey]
_KEY_FIELDS = {
    "certificate": dict,
    "ahead": str,
    "has_services": bool,
    "is_pending": bool,
    "seen": str,
    "missing_after": int,
    "is_reassigned": bool,
    "former_ca": str,
    "certified_key": str,
    "seen_key": str,
    "crls": dict,
    "vanished_keys": list,
    "replaced_key": str,
    "is_unmanaged": bool,
    "refused_for": str,
}
_CERTIFICATE_FIELDS = {**get_type_hints(Certificate), "chain": list}


def read_all(vault: Vault, hosts: Iterable[str]) -> dict[str, ObservedKeys]:
    """Return the recorded keys of each host."""
    hosts_by_digest = {notes.hash_host(host): host for host in hosts}
    tables = journal.read(vault, paths.observed_keys, hosts_by_digest)
    return {hosts_by_digest[digest]: _parse_table(table) for digest, table in tables.items()}


def list_certified(keys: Mapping[str, ObservedKey]) -> dict[str, str]:
    """Return, by location, the IDs of the keys whose certificates a run has seen."""
    return {location: key.certificate.key_id for location, key in keys.items() if key.certificate}


def list_last_certified(keys: Mapping[str, ObservedKey]) -> dict[str, str]:
    """Return, by location, the ID of the key that last had a certificate, even if a run has missed it since."""
    missed = {location: key.certified_key for location, key in keys.items() if key.certified_key}
    return missed | list_certified(keys)


def update(vault: Vault | None, host: str, change: Callable[[ObservedKeys], None]) -> None:
    """Have ``change`` edit a host's recorded keys, and store the difference. Warn if that fails."""
    if vault is None or isinstance(vault, EmptyVault):
        return

    changes: list[CertificateChange] = []

    def revise(table: journal.Table) -> journal.Entries:
        keys = _parse_table(table)
        former = {location: key.certificate for location, key in keys.items() if key.certificate}
        for location, key_id in list_certified(keys).items():
            keys[location].certified_key = key_id
        change(keys)
        if keys and not table.since:  # a first run for some keys must not hide that the others are unknown
            keys = {key: ObservedKey() for key in managed_keys.find_undeclared(vault, host, keys)}
            change(keys)
        _date_missing_keys(vault, keys)
        changes[:] = _list_changes(former, keys)
        return {key: _dump(observed) for key, observed in keys.items()}

    try:
        journal.update(vault, paths.observed_keys, notes.hash_host(host), revise)
    except VaultReadOnly as error:
        _report_failure(host, error)
    except vault.tolerated_refusal:  # the restorer may not write these notes; the next run of the archiver does
        return
    except VaultError as error:
        _report_failure(host, error)
    else:
        if (collected := _changes.get()) is not None:
            collected += changes


@contextlib.contextmanager
def collect_changes() -> Iterator[list[CertificateChange]]:
    """Yield a list that gets the changes of certificates which ``update`` stores in the block. This costs no read."""
    changes: list[CertificateChange] = []
    token = _changes.set(changes)
    try:
        yield changes
    finally:
        _changes.reset(token)


def _list_changes(former: Mapping[str, Certificate], keys: ObservedKeys) -> list[CertificateChange]:
    present = {location: key.certificate for location, key in keys.items() if key.certificate}
    digests = {certificate.digest for certificate in present.values()}
    gone = [location for location, certificate in former.items() if certificate.digest not in digests]
    return [CertificateChange(location, former[location], present.get(location)) for location in gone]


def _date_missing_keys(vault: Vault, keys: ObservedKeys) -> None:
    """Set ``missing_after``. Every run renews it, because the key may have been recovered and lost again."""
    missed = [observed for observed in keys.values() if observed.is_missed_now]
    if not missed:
        return
    number = 0 if vault.is_local_database else event_log.read_head(vault).number
    for observed in missed:
        observed.missing_after = number


def _report_failure(host: str, error: VaultError) -> None:
    cause = f"the status may be out of date for {host} until {APPLY.playbook} records its certificates: {error.cause}"
    messages.report(Message("vault-not-updated", cause, error.remedy))


def respell(keys: ObservedKeys, declared: Iterable[str]) -> None:
    """Move the entries of the declared keys that were recorded under another spelling of their locations.

    A merge can bring back the entry of a former spelling. That is dropped.
    """
    outside_files = [location for location in declared if KeyLocation.parse(location).file is None]
    for location, recorded in spellings.match(outside_files, keys).items():
        keys[location] = keys.pop(recorded)

    recorded_now = keys.keys() & outside_files
    if recorded_now:
        for other in keys.keys() - recorded_now:
            if KeyLocation.parse(other).file is None and spellings.find_equivalent(other, recorded_now):
                del keys[other]


def drop_certificate(keys: ObservedKeys, key: str, lost_id: str | None = None, found_id: str | None = None) -> None:
    """Remove the entry of a key whose item has no certificate, unless it records a rollback of the key alone.

    Args:
        lost_id: The ID of the archived key that the run has found missing there. The entry then records that.
        found_id: The ID of the key that is there instead, if any.
    """
    if lost_id:
        seen = keys[key].seen if key in keys else ""
        keys[key] = ObservedKey(certified_key=lost_id, seen=seen)
        keys[key].set_found(found_id)
    elif key in keys and keys[key].restored != "":
        del keys[key]


def forget(vault: Vault | None, host: str, removed: Collection[str], declared: Collection[str] = ()) -> None:
    """Record that some of the ``declared`` keys were removed on purpose."""

    def change(keys: ObservedKeys) -> None:
        respell(keys, declared)
        for key in removed:
            keys.pop(key, None)

    if removed:
        update(vault, host, change)


def record_unmanaged(vault: Vault | None, host: str, locations: Collection[str], is_unmanaged: bool) -> None:
    """Record whether keys are unmanaged. Of such a key, only the certificate is kept, so that a ban of it is found."""

    def change(keys: ObservedKeys) -> None:
        respell(keys, locations)
        for key in keys.keys() & set(locations):
            observed = keys[key]
            if not is_unmanaged:
                observed.is_unmanaged = False
            elif observed.certificate:
                keys[key] = ObservedKey(observed.certificate, has_services=observed.has_services, is_unmanaged=True)
            else:
                del keys[key]

    if locations:
        update(vault, host, change)


def record_recovered(vault: Vault | None, host: str, certificates: Mapping[str, Certificate | None]) -> None:
    """Record recovered keys that an earlier run has found missing, with their certificates."""

    def change(keys: ObservedKeys) -> None:
        respell(keys, certificates)
        for key in keys.keys() & certificates.keys():
            if keys[key].certificate is None:
                keys[key].certificate = certificates[key]
                keys[key].seen = times.format_time(times.now())
                keys[key].seen_key = ""
                keys[key].is_pending = keys[key].has_services

    if certificates:
        update(vault, host, change)


def _dump(observed: ObservedKey) -> dict[str, Any]:
    members = asdict(observed)
    members["certificate"] = members["certificate"] or {}
    chain = members["certificate"].pop("chain", ())
    if chain:
        members["certificate"]["chain"] = list(chain)
    if observed.certificate or not observed.seen:
        del members["seen"]
    if observed.certificate or observed.seen or not observed.missing_after:
        del members["missing_after"]
    if not observed.is_rolled_back:
        del members["restored"]
    if not observed.is_reassigned:
        del members["is_reassigned"]
    if not observed.has_former_ca:
        del members["former_ca"]
    if observed.certificate or not observed.certified_key:
        del members["certified_key"]
        if not observed.certificate or observed.seen_key in ("", observed.certificate.key_id):
            del members["seen_key"]
    if not observed.crls:
        del members["crls"]
    if observed.held is None:
        del members["held"]
    if not observed.vanished_keys:
        del members["vanished_keys"]
    if not observed.replaced_key:
        del members["replaced_key"]
    if not observed.is_unmanaged:
        del members["is_unmanaged"]
    if not observed.has_refused_successor:
        del members["refused_for"]
    del members["is_missed_now"]
    return members


def _parse_table(table: journal.Table) -> ObservedKeys:
    keys = {}
    for key, members in table.entries.items():
        try:
            keys[key] = _parse_key(members)
        except FormatError:
            keys[key] = ObservedKey()  # the status reports it as unknown
    return keys


def _parse_key(stored: Mapping[str, Any]) -> ObservedKey:
    members = {"seen": "", "missing_after": 0, "is_reassigned": False, "former_ca": "", **stored}  # optional members
    members = {"certified_key": "", "seen_key": "", "crls": {}, "vanished_keys": [], "replaced_key": "", **members}
    members = {"is_unmanaged": False, "refused_for": "", **members}
    restored = members.pop("restored", None)
    held = _parse_held(members.pop("held")) if "held" in members else None
    canonical.check_fields(members, _KEY_FIELDS, "a key")
    if not periods.is_period(members["ahead"]):
        raise FormatError("ahead is not a period")
    optional_ids = (members["certified_key"], members["seen_key"], members["replaced_key"])
    for key_id in (*filter(None, optional_ids), *members["vanished_keys"]):
        check_digest(key_id)
    if members["seen"]:
        times.parse(members["seen"])
    members["crls"] = parse_crls(members["crls"])
    certificate = _parse_certificate(members["certificate"]) if members["certificate"] else None
    return ObservedKey(**{**members, "certificate": certificate, "restored": restored, "held": held})


def _parse_held(stored: Any) -> HeldRequest:
    canonical.check_fields(stored, get_type_hints(HeldRequest), "a held request")
    times.parse(stored["since"])
    check_digest(stored["key_id"])
    return HeldRequest(**stored)


def parse_crls(reported: object) -> dict[str, CrlDates]:
    """Return the dates of a member's CRLs by key identifier, or raise FormatError."""
    if not isinstance(reported, dict) or len(reported) > _MAX_CRLS:
        raise FormatError("the CRLs are not a small dictionary")
    for ca_id, dates in reported.items():
        canonical.check_fields(dates, {"this_update": str, "next_update": str}, "a CRL")
        times.parse(dates["this_update"])
        times.parse(dates["next_update"] or dates["this_update"])
        if len(ca_id) > certificate_chains.MAX_IDENTIFIER_DIGITS:
            raise FormatError("a key identifier is too long")
    return dict(reported)


def _parse_certificate(stored: Mapping[str, Any]) -> Certificate:
    members = {"is_self_signed": False, "chain": [], **stored}  # these members are optional
    canonical.check_fields(members, _CERTIFICATE_FIELDS, "a certificate")
    members["chain"] = certificate_chains.parse_chain(members["chain"])
    certificate = Certificate(**members)
    check_digest(certificate.key_id)
    check_digest(certificate.digest)
    for time in (certificate.not_before, certificate.not_after, certificate.chain_not_after or certificate.not_after):
        times.parse(time)
    return certificate
