# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys of the file and token CAs that the inventory names as issuers, so that the audit covers them.

Such a key is often outside the scanned directories, or on the controller. Its file and certificate are read if they are
on the controller, without the passphrase. On another host, only the scan of that host has more than its location.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.fs import safe_files
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._lifecycle.key_access import key_file_facts
from ....module_utils._pki.ca import crl_dates
from ....module_utils._pki.ca.authority import CertificateAuthority
from ....module_utils._pki.ca.ca_records import Records
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._protocol.revoked_certificates import CaDates
from ..._ansible import controller_paths, declared_cas
from ..._items.declarations import Declaration
from ..host_survey.survey import ObservedCertificate, ObservedKey

#: The host of the findings about a CA on the controller.
CONTROLLER = "localhost"


@dataclass(frozen=True, order=True)
class NamedCa:
    """A CA of the inventory.

    Attributes:
        host: Empty for the controller.
        key: The path or URI of its key, without a query, which may have a PIN.
        certificate: The path of its certificate if that is on the controller, or else empty.
    """

    host: str
    key: str
    certificate: str


def list_named(renewal: Mapping[str, Any], declared: Mapping[str, Sequence[Declaration]]) -> list[NamedCa]:
    """Return the distinct CAs in the validated option ``renewal``, and in the items of the option ``declared``."""
    named = set()
    for values in renewal.values():
        named.add(_build_ca(values.get("ca_host"), values.get("ca_key"), values.get("ca_certificate")))
    for items in declared.values():
        for settings in _list_own_cas(items):
            named.add(_build_ca(settings.get("host"), settings.get("key"), settings.get("certificate")))
    return sorted(ca for ca in named if ca.key)


def _list_own_cas(items: Sequence[Declaration]) -> Iterator[Mapping[str, Any]]:
    """Yield the settings of each issuer ``authority`` in a host's items."""
    for item in items:
        issuer = item.choose_issuer(None)
        settings = declared_cas.read_settings(issuer)
        if settings is not None:
            yield settings


def _build_ca(host: object, key: object, certificate: object) -> NamedCa:
    """Return a CA, with an empty key if that is not a location: the roles report it, and it may be a pasted secret."""
    location = str(key or "")
    if KeyLocation.parse(location).file is None:
        location = location.partition("?")[0]
    elif not os.path.isabs(location):
        location = ""
    return NamedCa(str(host or ""), location, "" if host else str(certificate or ""))


def read_dates(cas: Iterable[NamedCa], playbook_dir: str) -> dict[str, CaDates]:
    """Return, by key identifier, the dates of the CAs on the controller that have a CRL in their default records."""
    dates_by_id = {}
    for named in cas:
        if not named.certificate:
            continue
        path = controller_paths.resolve_near_playbook(named.certificate, playbook_dir)
        try:
            ca = CertificateAuthority(safe_files.read_file(path, follow_links=True), ())
        except KeyopsError:  # an auditor may lack the CA's files, which ``observe`` notes
            continue
        dates = crl_dates.describe(ca, Records(None, path, ca.key_id))
        if dates["id"] and dates["next_update"]:
            dates_by_id[dates["id"]] = dates
    return dates_by_id


def observe(
    cas: Iterable[NamedCa], scanned: Sequence[ObservedKey], playbook_dir: str
) -> tuple[list[ObservedKey], list[str]]:
    """Return the CAs' keys, and a note for each of which something could not be checked."""
    index: dict[str, list[ObservedKey]] = {}  # by host, and by key ID
    for found in scanned:
        index.setdefault(found.host, []).append(found)
        if found.key_id:
            index.setdefault(found.key_id, []).append(found)

    keys = []
    notes = []
    for ca in cas:
        key = ObservedKey(escape_controls(ca.host or CONTROLLER), escape_controls(ca.key), path=ca.key)
        if not ca.host:
            key = _read_on_controller(key, controller_paths.resolve_near_playbook(ca.certificate, playbook_dir))
        key = _find_scanned(ca, key, index) or key
        keys.append(key)

        if key.algorithm and (not key.is_in_file or key.mode is not None):
            continue
        if ca.host:
            remedy = (
                "unless the key is kept offline, audit that host too, with the key in keyops_audit_paths or its token "
                "in keyops_audit_tokens"
            )
        else:
            remedy = "this run cannot read the CA's key or certificate"
        notes.append(f"the CA key {key.location} on {key.host}, apart from what its location shows: {remedy}")
    return keys, notes


def _find_scanned(ca: NamedCa, key: ObservedKey, index: Mapping[str, Sequence[ObservedKey]]) -> ObservedKey | None:
    """Return the scanned key that is a CA's. The inventory may have the controller under any name."""
    if ca.host:
        candidates = index.get(ca.host, ())
    else:
        candidates = index.get(key.key_id or "", ())
    location = KeyLocation.parse(ca.key)
    return next((found for found in candidates if location.selects(found.path)), None)


def _read_on_controller(key: ObservedKey, certificate_path: str) -> ObservedKey:
    """Return a key with the facts of its file and its certificate, as far as this run can read them."""
    key = replace(key, **key_file_facts.read(key.path))
    try:
        content = safe_files.read_file(certificate_path, follow_links=True)
        facts = certificate_reading.parse(content, certificate_path)[0]
        description = describe.describe_certificate(facts)
    except KeyopsError:  # an auditor may lack the CA's files, which the caller notes
        return key

    certificate = ObservedCertificate(
        host=key.host,
        source=escape_controls(certificate_path),
        kind="certificate",
        key_id=facts.key_id,
        key_usage=facts.key_usage,
        extended_key_usage=facts.extended_key_usage,
        not_before=description["not_before"],
        not_after=description["not_after"],
        ca=True,
    )
    return replace(key, key_id=facts.key_id, algorithm=description["algorithm"], certificates=(certificate,))
