# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_trusted_roots`` and ``keyops_crls``. Only certificates and CRLs leave a listed file."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base.errors import KeyopsError, OptionError
from ....module_utils._base.formats import x509_loading
from ....module_utils._base.remedies import offer
from ....module_utils._pki.ca import ca_replies, crl_dates, crl_sets, trusted_cas
from ....module_utils._pki.keys import pem
from ....module_utils._protocol.key_services import SourcedCrl
from ..._ansible import controller_paths, named_hosts
from ..._ansible.ca_inventory import InventoryCa
from ..._certificates import listed_roots

ROOTS = "keyops_trusted_roots"
CRLS = "keyops_crls"
_FORMS = "a certificate file on the controller, PEM text, or a declared CA as {host: ..., certificate: ...}"


@dataclass
class TrustLists:
    """What the inventory lists for one member. Certificates are in PEM.

    Attributes:
        root_names: The names of the declared CAs that are trusted roots.
        signers: The certificates in ``keyops_crls``, which are not trusted by themselves.
        single_names: By key reference, the name of the declared CA in its ``crl_ca``.
        single_certificates: By key reference, the certificate of any other such CA.
    """

    roots: list[str] = field(default_factory=list)
    root_names: list[str] = field(default_factory=list)
    crls: list[SourcedCrl] = field(default_factory=list)
    signers: list[str] = field(default_factory=list)
    single_names: dict[str, str] = field(default_factory=dict)
    single_certificates: dict[str, str] = field(default_factory=dict)


def read(roots: object, crls: object, cas: Sequence[InventoryCa]) -> TrustLists:
    """Return the content of both variables, or raise an error that names the invalid entry."""
    if not roots:
        raise OptionError(f"{ROOTS}: ca_file and crl_file need it. List each root as {_FORMS}")
    require_declared_roots(roots, cas)
    lists = TrustLists()
    for index, entry in enumerate(to_list(roots)):
        try:
            _add_root(lists, entry, cas)
        except KeyopsError as error:
            raise type(error)(f"{ROOTS}[{index}]: {error}. Give {_FORMS}") from error
    for index, entry in enumerate(to_list(crls or [])):
        try:
            _add_crls(lists, entry, f"{CRLS}[{index}]")
        except KeyopsError as error:
            raise type(error)(f"{CRLS}[{index}]: {error}. Give a file with complete CRLs in PEM or DER") from error
    return lists


def require_declared_roots(roots: object, cas: Sequence[InventoryCa]) -> None:
    """Raise OptionError if an entry names a CA that is not among ``cas``. No run could supply that root."""
    for index, entry in enumerate(to_list(roots)):
        if isinstance(entry, Mapping) and "certificate" in entry and _search_declared(entry, cas) is None:
            host = entry.get("host") or "the controller"
            cause = (
                f"{ROOTS}[{index}]: in the inventory, no item with purpose ca and no issuer has the certificate "
                f"{entry['certificate']} on {host}"
            )
            remedy = (
                "Copy that certificate to the controller, and list the copy's path instead. Or declare the CA in the "
                "inventory, in a list keyops_keys__NAME that your role passes on"
            )
            raise OptionError(cause, offer(remedy, "correct"))


def add_single_cas(lists: TrustLists, items: Iterable[Mapping[str, Any]], cas: Sequence[InventoryCa]) -> None:
    """Add the CAs in the option ``crl_ca`` of these items of key_services, or raise an error that names the item."""
    for item in items:
        entry = item.get("crl_ca")
        if not entry:
            continue
        try:
            if not item.get("crl_file"):
                raise OptionError("it applies only to crl_file; set that, or remove it")
            if entry.get("host") or _search_declared(entry, cas):
                lists.single_names[item["key"]] = _find_declared(entry, cas).name
            else:
                facts = ca_replies.parse(listed_roots.read_content(entry["certificate"]), "its content")[0]
                lists.single_certificates[item["key"]] = trusted_cas.encode(x509_loading.load_certificate(facts.der))
        except KeyopsError as error:
            raise type(error)(f"keyops_keys: {item['key']}: crl_ca: {error.cause}", error.remedy) from error


def to_list(value: object) -> Sequence[object]:
    """Return the entries of a variable, which may be a single one."""
    return value if isinstance(value, (list, tuple)) else [value]


def _add_root(lists: TrustLists, entry: object, cas: Sequence[InventoryCa]) -> None:
    if isinstance(entry, Mapping):
        lists.root_names.append(_find_declared(entry, cas).name)
    else:
        lists.roots += listed_roots.read_roots(entry)


def _find_declared(entry: Mapping[str, object], cas: Sequence[InventoryCa]) -> InventoryCa:
    if "certificate" not in entry or entry.keys() - {"host", "certificate"}:
        raise OptionError("a declared CA has the options host and certificate, and no others")
    ca = _search_declared(entry, cas)
    if ca is None:
        host = entry.get("host") or "the controller"
        raise OptionError(f"no item with purpose ca and no issuer has that certificate on {host}")
    return ca


def _search_declared(entry: Mapping[str, object], cas: Sequence[InventoryCa]) -> InventoryCa | None:
    host = str(entry.get("host") or "")
    path = str(entry["certificate"])
    if not host or named_hosts.is_controller(host):
        host = ""
        path = controller_paths.resolve(path)
    for ca in cas:
        if host in (ca.host, ca.item_host) and os.path.normpath(path) in map(os.path.normpath, ca.certificates):
            return ca
    return None


def find_serials(crls: object, ca_id: str, this_update: str) -> set[int] | None:
    """Return the serial numbers in a CA's CRL of this date, or None if ``crls``, which is ``keyops_crls``, lacks it."""
    lists = TrustLists()
    for entry in to_list(crls or []):
        _add_crls(lists, entry, CRLS)
    parsed = [crl_sets.parse(listed["crl"].encode())[0] for listed in lists.crls]
    matching = [crl for crl in parsed if crl_sets.is_edition(crl, ca_id, this_update)]
    return set().union(*map(crl_sets.list_serials, matching)) if matching else None


def _add_crls(lists: TrustLists, entry: object, source: str) -> None:
    content = listed_roots.read_content(entry)
    labels = {block.label for block in pem.split(content)}
    has_crls = crl_sets.LABEL in labels or crl_dates.read_issuer(content) is not None
    if has_crls:
        for crl in crl_sets.parse(content):
            lists.crls.append(
                SourcedCrl(crl=trusted_cas.encode(crl), source=source, is_declared=False, is_former=False)
            )
    if not has_crls or labels.intersection(pem.CERTIFICATE):
        for facts in ca_replies.parse(content, "its content"):
            if facts.is_authority:
                lists.signers.append(trusted_cas.encode(x509_loading.load_certificate(facts.der)))
