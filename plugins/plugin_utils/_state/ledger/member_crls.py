# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record which CRLs the members have in their ``crl_file``, and answer which of them lack a current one."""

from __future__ import annotations

import datetime
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import TypedDict

from ....module_utils._base.formats import paths, times
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._protocol.key_services import CrlDates
from ..vault.contract import Vault
from . import standing, unexpired_certificates
from .certificate_chains import Leaf
from .entries import key_notes, observed_cas, observed_keys
from .entries.observed_keys import ObservedKey, ObservedKeys


class CrlEntry(TypedDict):
    """A revoked certificate. The key identifier of its CA and its serial number are in hexadecimal."""

    digest: str
    ca_id: str
    serial: str


#: Gets a member, a CA's key identifier and a thisUpdate. Returns the serial numbers in that CRL, or None without it.
ReadSerials = Callable[[str, str, str], Collection[int] | None]


@dataclass(frozen=True)
class CrlFile:
    """A member's ``crl_file`` that has a CRL of a revoking CA. ``key`` is the location of its item's key.

    Attributes:
        is_older: Its CRL lacks one of the revocations, or was signed before it.
        awaits_new_revocation: One of them is so new that the dates, which are in seconds, may not show that.
        lacks_known_crl: It is older, and its CA has reported a later CRL. A foreign CA reports none.
    """

    host: str
    key: str
    is_older: bool
    awaits_new_revocation: bool
    lacks_known_crl: bool

    @property
    def needs_update(self) -> bool:
        """Whether the file lacks a revocation, unless this run has updated it."""
        return self.is_older or self.awaits_new_revocation


@dataclass(frozen=True)
class MissingRevocation:
    """A revoked certificate that a member's ``crl_file`` still accepts. ``key`` is the location of its item's key."""

    host: str
    key: str
    revoked_key_id: str


def record(vault: Vault | None, host: str, crls_by_key: Mapping[str, Mapping[str, CrlDates]]) -> None:
    """Store what a host has reported for each of its keys with a ``crl_file``."""

    def change(keys: ObservedKeys) -> None:
        for key in keys.keys() & crls_by_key.keys():
            keys[key].crls = observed_keys.parse_crls(crls_by_key[key])

    if crls_by_key:
        observed_keys.update(vault, host, change)


def find_affected(
    vault: Vault,
    hosts: Collection[str],
    entries: Sequence[CrlEntry],
    just_revoked: Collection[str],
    read_serials: ReadSerials,
) -> list[CrlFile]:
    """Return each ``crl_file`` of a member in service that must have one of these revocations.

    Args:
        just_revoked: The digests of those whose revocation no member can know yet.
        read_serials: For the CRLs of foreign CAs, which may be signed before the operator reports a revocation.
    """
    ca_ids = {entry["digest"]: entry["ca_id"] for entry in entries}
    if not ca_ids:
        return []
    latest = observed_cas.read_all(vault, set(ca_ids.values()))
    # A CRL has a revocation if it was signed after the note, or is the last that its CA has reported.
    required_times: dict[str, str] = {}
    for digest, ca_id in ca_ids.items():
        known = [key_notes.read_revocation_time(vault, digest), latest[ca_id]["this_update"] if ca_id in latest else ""]
        required = min(filter(None, known), default="")
        required_times[ca_id] = max(required, required_times.get(ca_id, ""))
    changed_cas = {ca_id for digest, ca_id in ca_ids.items() if digest in just_revoked}

    files = []
    for host, keys in sorted(observed_keys.read_all(vault, hosts).items()):
        for key, observed in sorted(keys.items()):
            held = observed.crls.keys() & required_times.keys()
            older = {ca_id for ca_id in held if observed.crls[ca_id]["this_update"] < required_times[ca_id]}
            for ca_id in held.difference(latest):
                listed = read_serials(host, ca_id, observed.crls[ca_id]["this_update"])
                if listed is not None:
                    older.discard(ca_id)
                    older.update(_find_lacking(entries, ca_id, listed))
            if held:
                file = CrlFile(
                    host,
                    key,
                    is_older=bool(older),
                    awaits_new_revocation=not held.isdisjoint(changed_cas),
                    lacks_known_crl=not older.isdisjoint(latest),
                )
                files.append(file)
    out_of_service = standing.find_out_of_service(vault, {file.host for file in files})
    return [file for file in files if file.host not in out_of_service]


def _find_lacking(entries: Sequence[CrlEntry], ca_id: str, listed: Collection[int]) -> set[str]:
    """Return the CA's identifier if its CRL lacks one of its revocations, and otherwise nothing."""
    revoked = {SerialNumber.parse(entry["serial"]) for entry in entries if entry["ca_id"] == ca_id}
    return set() if revoked.issubset(listed) else {ca_id}


def read_crl_times(vault: Vault, entries: Sequence[CrlEntry]) -> dict[str, str]:
    """Return, by digest, the thisUpdate of the latest CRL of each entry's CA, if that is one of the user's own."""
    latest = observed_cas.read_all(vault, {entry["ca_id"] for entry in entries}) if entries else {}
    return {entry["digest"]: latest[entry["ca_id"]]["this_update"] for entry in entries if entry["ca_id"] in latest}


def find_missing_revocations(vault: Vault, hosts: Collection[str]) -> list[MissingRevocation]:
    """Return the incidents' revocations of unexpired certificates that these members lack, oldest first.

    Only the user's own CAs are covered: the date of a foreign CRL does not show what it lists.
    """
    if not vault.list(paths.REVOKED, limit=1):
        return []
    keys_by_host = observed_keys.read_all(vault, hosts)
    replaced = CurrentCrls(vault, keys_by_host).list_replaced(keys_by_host)
    if not replaced:
        return []  # the usual case, in which no revocation is read

    revoked = key_notes.list_revoked_after(vault, min(crl.this_update for crl in replaced))
    certificates = unexpired_certificates.parse_unexpired(key_notes.read_certificates_by_digest(vault, revoked))
    missing = []
    for certificate in sorted(certificates, key=lambda certificate: revoked[certificate.digest]):
        ca_id = Leaf(certificate.der).ca_id
        for crl in replaced:
            if crl.ca_id == ca_id and crl.this_update < revoked[certificate.digest]:
                missing.append(MissingRevocation(crl.host, crl.key, certificate.key_id))
    return missing


def find_expiry(observed: ObservedKey, now: datetime.datetime) -> str | None:
    """Return when the first CRL in a key's ``crl_file`` has expired, or None if all are valid."""
    expiries = [dates["next_update"] for dates in observed.crls.values() if dates["next_update"]]
    return min((expiry for expiry in expiries if times.parse(expiry) <= now), default=None)


@dataclass(frozen=True)
class HeldCrl:
    """One CA's CRL in a member's ``crl_file``. ``key`` is the location of its item's key."""

    host: str
    key: str
    ca_id: str
    this_update: str


class CurrentCrls:
    """The latest CRLs that the CAs of some members have reported."""

    def __init__(self, vault: Vault, keys_by_host: Mapping[str, ObservedKeys]) -> None:
        ca_ids: set[str] = set()
        for keys in keys_by_host.values():
            for observed in keys.values():
                ca_ids.update(observed.crls)
        self._dates = observed_cas.read_all(vault, ca_ids)

    def is_lacking(self, observed: ObservedKey, now: datetime.datetime) -> bool:
        """Return whether a key's file has a CRL that has expired, or that its CA has replaced."""
        if find_expiry(observed, now):
            return True
        return any(self._is_replaced(ca_id, dates) for ca_id, dates in observed.crls.items())

    def list_replaced(self, keys_by_host: Mapping[str, ObservedKeys]) -> list[HeldCrl]:
        """Return those CRLs in these keys' files that their CAs have replaced."""
        replaced = []
        for host, keys in sorted(keys_by_host.items()):
            for key, observed in sorted(keys.items()):
                for ca_id, dates in observed.crls.items():
                    if self._is_replaced(ca_id, dates):
                        replaced.append(HeldCrl(host, key, ca_id, dates["this_update"]))
        return replaced

    def _is_replaced(self, ca_id: str, dates: CrlDates) -> bool:
        latest = self._dates[ca_id]["this_update"] if ca_id in self._dates else ""
        return bool(latest) and times.parse(dates["this_update"]) < times.parse(latest)
