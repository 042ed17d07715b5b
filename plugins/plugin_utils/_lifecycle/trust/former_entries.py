# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which entries a member keeps although their CAs no longer report them.

An entry stays while a valid certificate depends on it, also on a host that the inventory lacks. A banned root, and one
that the operator has removed from ``keyops_trusted_roots``, never stay. A root with the name of a listed CA may be that
CA's lost key, so it stays. Unless its key was at that CA's location, that is a problem. The list names a CA by its
certificate file, so a root that was in such a file has not been removed, whatever the item's key and name are now.

A CRL that stays although it lacks a revocation is a problem too. Its key signs no other, and dropping it would also
reject the valid certificates.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations import spellings
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._pki.ca import trusted_cas
from ....module_utils._protocol.key_services import FormerEntry, TrustRequest
from ..._ansible.host_reply import explain_malformed_reply
from ..._ansible.managed_host import ManagedHost
from ..._certificates import revocation_notes
from ..._state.ledger import known_roots, presence, standing
from ..._state.ledger.ca_dependence import CaDependence, InstalledRoot, Need
from ..._state.ledger.presence import RunHosts
from ..._state.vault.contract import Vault

_FIELDS = {"ca_id": str, "name": str, "key_id": str, "is_own": bool, "file": str, "serials": list}


@dataclass(frozen=True)
class DeclaredCa:
    """Where the inventory declares a CA.

    Attributes:
        certificates: The paths of its certificate.
        root_names: If ``keyops_trusted_roots`` lists the CA, the names in the certificates that it has reported.
    """

    host: str
    location: str
    certificates: Collection[str]
    root_names: Collection[str]


@dataclass(frozen=True)
class KeptEntries:
    """The key identifiers of the entries that stay.

    Attributes:
        for_unknown_hosts: Those of them on which only unknown hosts depend. ``advice`` explains each.
        namesakes: The key IDs of the roots among them that only their name links to a listed CA.
    """

    needed: list[str]
    for_unknown_hosts: list[str] = field(default_factory=list)
    advice: list[Message] = field(default_factory=list)
    namesakes: list[str] = field(default_factory=list)


def select_kept(
    host: ManagedHost, request: TrustRequest, entries: Sequence[FormerEntry], cas: Sequence[DeclaredCa]
) -> KeptEntries:
    """Return the entries on which a valid certificate depends.

    Without a vault, only the member's own certificates are known.
    """
    _check_entries(entries)
    still_listed = [entry for entry in entries if _was_in_listed_file(host.vault, entry, cas)]
    entries = [entry for entry in entries if entry in still_listed or not _is_unlisted_root(host, request, entry)]
    if host.vault is None or not entries:
        return KeptEntries([entry["ca_id"] for entry in entries if entry["is_own"]])

    dependence = CaDependence(host.vault, RunHosts(host.all_names, seen=[host.name]), host.check_mode)
    needs: list[tuple[FormerEntry, Need]] = []
    for entry in entries:
        if not entry["key_id"]:
            continue
        installed = dependence.iterate_installed(entry["key_id"])
        if entry in still_listed or not _is_unlisted_namesake(entry, installed, cas):
            needs.append((entry, dependence.find_root_need(entry["ca_id"], entry["key_id"])))

    kept_roots = [root for root, need in needs if need.is_needed]
    root_ids = {root["ca_id"] for root in kept_roots}
    root_ids.update(map(trusted_cas.read_identifier, trusted_cas.load(request["roots"])))
    needs += [(entry, dependence.find_crl_need(entry["ca_id"], root_ids)) for entry in entries if not entry["key_id"]]
    unlisted_roots = [root for root in kept_roots if root not in still_listed]
    return KeptEntries(
        needed=[entry["ca_id"] for entry, need in needs if need.is_needed],
        for_unknown_hosts=[entry["ca_id"] for entry, need in needs if need.unknown_hosts],
        advice=[_explain_unknown_hosts(entry, need.unknown_hosts) for entry, need in needs if need.unknown_hosts],
        namesakes=[root["key_id"] for root in unlisted_roots if not _shares_origin(host.vault, request, root)],
    )


def _check_entries(entries: Sequence[FormerEntry]) -> None:
    with explain_malformed_reply("its roots and CRLs"):
        if not isinstance(entries, list):
            raise FormatError("they are not a list")
        for entry in entries:
            canonical.check_fields(entry, _FIELDS, "an entry")
            if not all(isinstance(serial, str) for serial in entry["serials"]):
                raise FormatError("a serial number is not a string")
            if entry["key_id"]:
                canonical.check_digest(entry["key_id"])


def _explain_unknown_hosts(entry: FormerEntry, hosts: Collection[str]) -> Message:
    kind = "the root" if entry["key_id"] else "the CRL of"
    consequence = (
        f"Certificates there depend on {kind} {escape_controls(entry['name'])}, which no CA of this inventory reports. "
        "Members keep that entry until it expires or those certificates do"
    )
    return Message("trust-entry-for-unknown-host", *presence.explain_unknown(hosts, consequence))


def check_kept_crls(vault: Vault | None, entries: Sequence[FormerEntry], needed: Collection[str]) -> list[Message]:
    """Return a problem for each kept CRL that lacks a noted revocation. ``select_kept`` has validated the entries."""
    kept = {(entry["file"], entry["ca_id"]): entry for entry in entries if not entry["key_id"]}
    crls = [entry for entry in kept.values() if entry["ca_id"] in needed]
    if vault is None or not crls:
        return []

    revoked = revocation_notes.index_revoked_serials(vault)
    problems = []
    for crl in crls:
        missing = revoked.get(crl["ca_id"], set()).difference(crl["serials"])
        if missing:
            problems.append(_explain_missing_revocations(crl, missing))
    return problems


def _explain_missing_revocations(crl: FormerEntry, serials: Collection[str]) -> Message:
    cause = escape_controls(
        f"{crl['file']} keeps a CRL of {crl['name']} that its CA no longer reports. It lacks {len(serials)} "
        f"revocation(s), such as that of the serial number {min(serials)}, so those certificates are still accepted"
    )
    replace = offer(f"run {APPLY.name} to replace the hosts' certificates from that key", "run", playbook="apply")
    remedy = "Add the last CRL of that CA key and its certificate to keyops_crls. Otherwise " + replace
    remedy += ", and replace any that people have. To reject them all now, remove the file, and run this again"
    return Message("incomplete-kept-crl", cause, remedy, place=crl["file"])


def list_removable_roots(host: ManagedHost, entries: Sequence[FormerEntry]) -> list[str]:
    """Return the key IDs of the roots that are banned or were declared. ``select_kept`` has validated the entries."""
    vault = host.vault
    if vault is None:
        return []
    key_ids = [entry["key_id"] for entry in entries if entry["key_id"]]
    banned = standing.find_banned(vault, key_ids)
    return [key_id for key_id in key_ids if key_id in banned or known_roots.list_origins(vault, [key_id])]


def _was_in_listed_file(vault: Vault | None, entry: FormerEntry, cas: Sequence[DeclaredCa]) -> bool:
    """Return whether an entry is a root whose key had the certificate file that the list still names."""
    if vault is None or not entry["key_id"]:
        return False
    listed: set[known_roots.Place] = set()
    for ca in cas:
        if ca.root_names:
            listed.update(known_roots.Place(ca.host, path) for path in ca.certificates)
    return not listed.isdisjoint(known_roots.list_certificate_files(vault, entry["key_id"]))


def _is_unlisted_namesake(root: FormerEntry, installed: Iterable[InstalledRoot], cas: Sequence[DeclaredCa]) -> bool:
    """Return whether a root that resembles a listed CA's former key is another CA, which the operator has unlisted.

    That is so if an unlisted item still has it, or if a listed root of the same name is at another location of its
    host. Any other CA on that host shows nothing, because the root's item may have moved to another host.
    """
    for seen_at in installed:
        for ca in cas:
            if ca.host != seen_at.host:
                continue
            is_same_location = spellings.choose(seen_at.location, [ca.location]) is not None
            if is_same_location and not ca.root_names:
                return True
            if not is_same_location and root["name"] in ca.root_names:
                return True
    return False


def _is_unlisted_root(host: ManagedHost, request: TrustRequest, entry: FormerEntry) -> bool:
    """Return whether an entry is a root that was removed from the list on purpose.

    A listed CA's former root has that CA's name, or else its key was generated for the same location.
    """
    listed = trusted_cas.load(request["declared_roots"])
    if not entry["key_id"] or any(root.subject.rfc4514_string() == entry["name"] for root in listed):
        return False
    return host.vault is None or not _shares_origin(host.vault, request, entry)


def _shares_origin(vault: Vault, request: TrustRequest, root: FormerEntry) -> bool:
    """Return whether a root's key was generated for the same location as that of a listed CA."""
    listed_ids = [trusted_cas.read_key_id(listed) for listed in trusted_cas.load(request["declared_roots"])]
    listed_origins = known_roots.list_origins(vault, listed_ids)
    return not listed_origins.isdisjoint(known_roots.list_origins(vault, [root["key_id"]]))
