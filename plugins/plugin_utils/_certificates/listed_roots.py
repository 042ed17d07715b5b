# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_trusted_roots`` without a call to a host. Only certificates leave a listed file.

A CA on a host is known by the identifiers of its keys: those that its host has reported in this run, and those in the
vault. Any archiver can write the latter, so they serve only the comparison of replacements, and never a trust file.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from typing import NamedTuple

from ...module_utils._base.errors import FormatError, KeyopsError, OptionError
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.fs import safe_files
from ...module_utils._pki.ca import ca_replies, crl_sets, trusted_cas
from ...module_utils._pki.keys import pem, root_certificates
from .._ansible import controller_paths, named_hosts
from .._state.ledger import known_cas
from .._state.vault.contract import Vault
from . import ca_lineages, replacements, reported_chains
from .issued import IssuedCertificate
from .replacements import Candidate, TrustedRoots


class HostCa(NamedTuple):
    """An entry that names a CA on a host."""

    host: str
    certificate: str


class Entries(NamedTuple):
    """The roots that the controller can read, in PEM, and the CAs on hosts."""

    certificates: tuple[str, ...] = ()
    host_cas: tuple[HostCa, ...] = ()


def read_entries(read_variable: Callable[[], object]) -> Entries:
    """Return the valid entries of the variable.

    A mistake in it must not stop a renewal. The trust files and the playbook validate report it.
    """
    try:
        value = read_variable() or []
    except KeyopsError:
        return Entries()
    roots: list[str] = []
    host_cas = []
    for entry in value if isinstance(value, (list, tuple)) else [value]:
        if isinstance(entry, Mapping) and entry.get("host") and not named_hosts.is_controller(entry["host"]):
            if entry.get("certificate"):
                host_cas.append(HostCa(str(entry["host"]), str(entry["certificate"])))
            continue
        with contextlib.suppress(KeyopsError):
            roots += read_roots(entry.get("certificate") if isinstance(entry, Mapping) else entry)
    return Entries(tuple(roots), tuple(host_cas))


def read_for_comparison(
    new: Candidate, in_use: IssuedCertificate | None, read_variable: Callable[[], object], vault: Vault | None
) -> TrustedRoots:
    """Return the roots with which to compare two certificates. The vault is read only if their CAs differ."""
    if in_use is None:
        return TrustedRoots()
    entries = read_entries(read_variable)
    if not (entries.host_cas and replacements.has_other_cas(new, in_use)):
        return TrustedRoots(entries.certificates)

    ca_ids: set[str] = set()
    unknown = []
    for ca in entries.host_cas:
        identifiers = _list_identifiers(ca, vault)
        ca_ids |= identifiers
        if not identifiers:
            unknown.append(escape_controls(f"{ca.certificate} on {ca.host}"))
    return TrustedRoots(entries.certificates, frozenset(ca_ids), tuple(unknown))


def _list_identifiers(ca: HostCa, vault: Vault | None) -> set[str]:
    """Return the known identifiers of a CA's present and former keys."""
    name = ca_lineages.name_ca(ca.host, ca.certificate)
    identifiers = ca_lineages.list_keys(name)
    for chain in reported_chains.read(name):
        with contextlib.suppress(FormatError):  # a malformed reply identifies no key
            identifiers.update(map(trusted_cas.read_identifier, trusted_cas.load([chain])[:1]))
    if vault is not None:
        identifiers |= known_cas.list_identifiers(vault, ca.host, ca.certificate)
    return identifiers - {""}


def read_roots(entry: object) -> list[str]:
    """Return, in PEM, the CA certificates of an entry that is a file or PEM text."""
    roots = []
    for facts in ca_replies.parse(read_content(entry), "its content"):
        certificate = x509_loading.load_certificate(facts.der)
        if not facts.is_authority and not root_certificates.is_root(facts.der):
            raise FormatError(f"{trusted_cas.describe(certificate)} is not a CA")
        roots.append(trusted_cas.encode(certificate))
    return roots


def read_content(entry: object) -> bytes:
    """Return the content of an entry that is a file on the controller or PEM text."""
    if isinstance(entry, str) and pem.looks_like_pem(entry):
        return pem.normalize_text(entry)
    if not isinstance(entry, str) or not entry or "\n" in entry or "://" in entry:
        raise OptionError("it is neither a path nor PEM text")
    return safe_files.read_file(controller_paths.resolve(entry), crl_sets.MAX_FILE_SIZE, follow_links=True)
