# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive from the inventory's issuers which CRL belongs at which URL, and in which file.

A URL comes only from an issuer's ``crl_url``, never from a certificate or the vault.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from typing import Any
from urllib.parse import unquote, urlsplit

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import canonical, key_id_placeholder
from ....module_utils._base.formats.key_id_placeholder import PLACEHOLDER
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import offer
from ....module_utils._pki.ca import trusted_cas
from ....module_utils._protocol.common import ArgumentSpec
from ..._ansible import named_hosts
from ..._state.ledger.entries.ca_copies import CaCopy
from .. import absent_cas, issuer_settings

#: The option that the issuer ``authority`` has in addition to those of its modules.
OPTION: ArgumentSpec = {
    "crl_directory": {"type": "dict", "options": {"host": {"type": "str"}, "path": {"type": "str", "required": True}}}
}
#: The settings of revoked_certificates that are no secret.
_CA_SETTINGS = ("key", "certificate", "records", "crl_days", "offline")
#: All settings that ``read`` uses.
SETTINGS = ("host", *_CA_SETTINGS, "crl_url", "crl_directory")


@dataclass(frozen=True)
class Publication:
    """Where an issuer's clients expect its CRLs. It contains no secret.

    Attributes:
        ca_host, directory_host: Empty for the controller.
        ca: The CA's public options for revoked_certificates.
        url: The option ``crl_url``, which may have the placeholder.
        directory: Empty if the operator publishes the CRLs.
    """

    ca_host: str
    ca: Mapping[str, str]
    url: str
    directory_host: str = ""
    directory: str = ""

    @property
    def name(self) -> str:
        """A digest that is the same for equal publications."""
        return canonical.hash_bytes(json.dumps(asdict(self), sort_keys=True).encode())

    @property
    def is_offline(self) -> bool:
        """Whether the CA is usually absent."""
        return absent_cas.is_declared_offline(self.ca)

    def describe_directory(self) -> str:
        """Return the directory's location for a message."""
        return f"{self.directory} on {self.directory_host or 'the controller'}"


@dataclass(frozen=True)
class ExpectedCrl:
    """The latest CRL of one key of a CA, with that key's certificate, both in PEM, and the URL that must serve it."""

    url: str
    certificate: str
    crl: str

    @property
    def file_name(self) -> str:
        """The name of its file in the directory."""
        return _read_file_name(self.url)


def read(settings: Mapping[str, Any]) -> Publication | None:
    """Return the publication of the issuer ``authority`` with these settings, or None if it has no ``crl_url``.

    Raises:
        OptionError: ``crl_directory`` is invalid, or does not suit the URL.
    """
    url = settings.get("crl_url")
    directory_host, directory = _read_directory(settings)
    if not (isinstance(url, str) and url and settings.get("key") and settings.get("certificate")):
        return None
    ca = {name: str(settings[name]) for name in _CA_SETTINGS if settings.get(name) is not None}
    if KeyLocation.parse(ca["key"]).file is None:
        ca["key"] = ca["key"].partition("?")[0]  # a PIN may follow
    return Publication(str(settings.get("host") or ""), ca, url, directory_host, directory)


def list_distinct(issuers: Iterable[object]) -> list[Publication]:
    """Return the publications of unvalidated issuers of any kind. An invalid issuer has none."""
    found = {}
    for issuer in issuers:
        settings = issuer.get("authority") if isinstance(issuer, Mapping) else None
        if not (isinstance(settings, Mapping) and settings.get("crl_url")):
            continue
        try:
            publication = read(settings)
        except OptionError:
            continue  # the issuer's own check fails its keys for this
        if publication:
            found[publication.name] = publication
    return list(found.values())


def list_expected(url: str, copy: CaCopy) -> list[ExpectedCrl]:
    """Return the CRL of each of a CA's keys. If the URL has no placeholder, that is only the current key's."""
    current = _read_key_id(copy.certificate)
    pairs = {_read_key_id(pair["certificate"]): pair for pair in copy.crls}  # a key's present name comes last
    expected = []
    for key_id, pair in pairs.items():
        if PLACEHOLDER in url or key_id == current:
            expected.append(ExpectedCrl(key_id_placeholder.fill(url, key_id), pair["certificate"], pair["crl"]))
    return expected


def _read_directory(settings: Mapping[str, Any]) -> tuple[str, str]:
    """Return the host and the path of ``crl_directory``. Both are empty if it is not set."""
    if settings.get("crl_directory") is None:
        return "", ""
    if not isinstance(settings["crl_directory"], Mapping):
        raise _explain_mistake("it must be a dictionary", "Write it like {host: www1, path: /var/www/pki}")
    directory = issuer_settings.read_options(OPTION, {"crl_directory": settings["crl_directory"]})["crl_directory"]
    if not os.path.isabs(directory["path"] or ""):
        raise _explain_mistake("its path is not absolute", "Write it like /var/www/pki")
    if not _names_file(settings.get("crl_url")):
        raise _explain_mistake(
            f"it needs a crl_url that ends with a file name, and has {PLACEHOLDER} nowhere else",
            f"Write crl_url like http://pki.example.com/{PLACEHOLDER}.crl",
        )
    host = directory["host"] or ""
    return "" if named_hosts.is_controller(host) else host, os.path.normpath(directory["path"])


def _names_file(url: object) -> bool:
    """Return whether a URL gives each CRL that it can stand for its own file in one directory."""
    if not isinstance(url, str) or "?" in url or "#" in url or PLACEHOLDER in url.rpartition("/")[0]:
        return False
    try:
        name = _read_file_name(url)
    except ValueError:
        return False
    return bool(name) and name.isprintable() and "/" not in name and not name.startswith(".")


def _read_file_name(url: str) -> str:
    return unquote(urlsplit(url).path.rpartition("/")[2])


def _explain_mistake(cause: str, remedy: str) -> OptionError:
    return OptionError(f"issuer.authority.crl_directory: {cause}", offer(remedy, "correct"))


def _read_key_id(chain: str) -> str:
    return trusted_cas.read_key_id(trusted_cas.load([chain])[0])
