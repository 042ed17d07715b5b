# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The search of private_key_info: its options, and what it returns beside the keys.

Rows are compact and their number is bounded, because every host's result goes through the controller's memory. When
there are more certificates than ``max_results``, those whose key was found come first: they are what is judged.
"""

from __future__ import annotations

import base64
import datetime
import functools
import grp
import os
import pwd
import time
from collections.abc import Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe, search
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.found_keys import LARGEST_PUBLIC_KEY
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.search import (
    Inventory,
    Place,
    PlacedCertificate,
    PlacedEntry,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import folder_certificates, reading, ssh
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.folder_walk import Bounds
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

#: Bytes of a certificate that is returned whole.
_LARGEST_CONTENT = 32 * 1024
#: The documented default of Java's keystores, which is no secret.
JAVA_PASSPHRASE = "changeit"  # noqa: S105


@dataclass(frozen=True)
class Searched:
    """What a search has found, and how long it took.

    Attributes:
        inventory: everything.
        findings: the certificates, as evidence.
        most: rows of a kind that are returned.
        contents: whether certificates and requests are returned whole.
        seconds: the time.
    """

    inventory: Inventory
    findings: folder_certificates.Findings
    most: int
    contents: bool
    seconds: float


def run(options: protocol.SearchOptions | None, places: ssh.SshPlaces) -> Searched | None:
    """Search as the option ``search`` says; None without it.

    Raises:
        OptionError: a path is no folder, a bound is not positive, or an exclusion is no path and no name.
    """
    if options is None:
        return None
    for bound in ("max_files", "max_seconds", "max_results"):
        if options[bound] < 1:
            raise OptionError(f"search.{bound}: must be at least 1")
    folders, missing = _sort_folders(options)
    passphrases = [entry["passphrase"] for entry in options["passphrases"]]
    start = time.monotonic()
    inventory = search.run(
        search.Wanted(
            tuple(folders),
            Bounds(options["one_file_system"], options["max_files"], start + options["max_seconds"]),
            options["max_results"],
            (*passphrases, JAVA_PASSPHRASE) if options.get("propose") else tuple(passphrases),
            places,
            options["recursive"],
            tuple(options["exclude"]),
        )
    )
    findings = folder_certificates.Findings(
        tuple(certificate.facts for certificate in (*inventory.certificates, *inventory.requests)),
        not_looked_at=(*missing, *inventory.not_looked_at),
        read_folders=inventory.read_folders,
    )
    return Searched(inventory, findings, options["max_results"], options["contents"], time.monotonic() - start)


def _sort_folders(options: protocol.SearchOptions) -> tuple[list[str], list[str]]:
    """The existing folders, and a sentence for each other path."""
    paths = options["paths"]
    missing_paths = options["missing_paths"]
    folders = [path for path in paths if missing_paths == "fail" or os.path.isdir(path)]
    folder_certificates.check_folders([*folders, *(path for path in paths if not os.path.isabs(path))], "search.paths")
    # What exists and is no folder, such as a link to nowhere, is never passed over.
    missing = [path for path in paths if path not in folders and (missing_paths == "tell" or os.path.lexists(path))]
    return folders, [f"{reading.show(path)}: {folder_certificates.NO_FOLDER}" for path in missing]


def build_found_item(key: str) -> protocol.KeyItem:
    """Return an item with default options for a key that was found, and that the option ``keys`` does not name."""
    return protocol.KeyItem(key=key, passphrase=None, pin=None, usage=None, certificate=None, certificates=[])


def make_return_values(searched: Searched | None) -> protocol.ReturnValues:
    """The module's return values beside ``results`` and ``not_looked_at``."""
    if searched is None:
        return {}
    inventory = searched.inventory
    keys = {placed.key.facts.key_id for placed in inventory.keys if placed.key.facts}
    certified, beyond = _choose_first(inventory.certificates, keys, searched.most)
    requested, more = _choose_first(inventory.requests, keys, searched.most)
    public_keys: dict[str, str] = {}
    return {
        "certificates": [_make_certificate_row(placed, public_keys, keys, searched.contents) for placed in certified],
        "certificate_requests": [
            _build_request_row(placed, public_keys, keys, searched.contents) for placed in requested
        ],
        "authorized_keys": [_make_entry_row(placed, public_keys, keys) for placed in inventory.entries],
        "public_keys": public_keys,
        "searched": {
            "files": inventory.files,
            "folders": inventory.folders,
            "seconds": round(searched.seconds, 2),
            "complete": inventory.complete and not (beyond or more),
        },
    }


def explain_not_returned(searched: Searched) -> list[str]:
    """A sentence when there are more certificates or requests than rows."""
    inventory = searched.inventory
    beyond = max(len(inventory.certificates) - searched.most, 0) + max(len(inventory.requests) - searched.most, 0)
    return [f"{beyond} more certificates and CSRs: not returned, because of search.max_results"] if beyond else []


def _choose_first(
    placed: Sequence[PlacedCertificate], keys: set[str], most: int
) -> tuple[Sequence[PlacedCertificate], int]:
    """So many of them, those for keys that were found first; and how many are left out."""
    beyond = max(len(placed) - most, 0)
    ordered = sorted(placed, key=lambda certificate: certificate.facts.key_id not in keys) if beyond else placed
    return ordered[:most], beyond


def _make_certificate_row(
    placed: PlacedCertificate, public_keys: dict[str, str], keys: set[str], with_content: bool
) -> protocol.CertificateRow:
    facts = placed.facts
    row = describe.describe_certificate(facts)
    _keep_public_key(certificate_parts.read(facts.der, tolerant=True).public_key, facts.key_id, public_keys, keys)
    paths = [reading.show(path) for path in placed.paths]
    # Roots are most of what every host has, and nobody needs them: a chain ends at what the controller trusts.
    is_root = row["ca"] and row["self_signed"]
    content = _encode_content(facts) if with_content and not is_root else None
    return {"paths": paths, "more_paths": placed.more_paths, **row, "content": content}


def _build_request_row(
    placed: PlacedCertificate, public_keys: dict[str, str], keys: set[str], with_content: bool
) -> protocol.RequestRow:
    facts = placed.facts
    row = describe.request(facts)
    _keep_public_key(certificate_parts.read(facts.der, tolerant=True).public_key, facts.key_id, public_keys, keys)
    paths = [reading.show(path) for path in placed.paths]
    content = _encode_content(facts) if with_content else None
    return {"paths": paths, "more_paths": placed.more_paths, **row, "content": content}


def _encode_content(facts: CertificateFacts) -> str | None:
    """Return the DER in Base64, or None if it contains a secret or is too large."""
    if facts.has_secret or len(facts.der) > _LARGEST_CONTENT:
        return None
    return base64.b64encode(facts.der).decode("ascii")


def _keep_public_key(public_key: bytes, key_id: str, public_keys: dict[str, str], keys: set[str]) -> None:
    if key_id not in keys and key_id not in public_keys and len(public_key) <= LARGEST_PUBLIC_KEY:
        public_keys[key_id] = base64.b64encode(public_key).decode("ascii")


def _make_entry_row(placed: PlacedEntry, public_keys: dict[str, str], keys: set[str]) -> protocol.AuthorizedKeyRow:
    entry = placed.entry
    place = placed.place
    key_id = algorithm = None
    if entry.public_key is not None:
        key_id, algorithm = _identify(entry.public_key)
        if key_id is not None:
            _keep_public_key(entry.public_key, key_id, public_keys, keys)
    return {
        "path": reading.show(place.path),
        "line": entry.line,
        "type": entry.kind,
        "key_id": key_id,
        "algorithm": algorithm,
        "options": list(entry.options),
        "mode": mode_of(place),
        "owner": owner_of(place),
    }


def _identify(public_key: bytes) -> tuple[str | None, str | None]:
    try:
        return identity.key_id(public_key), identity.algorithm_of(public_key)
    except FormatError:
        return None, None


# --- places -------------------------------------------------------------------------------------------------------


def mode_of(place: Place) -> str:
    """The mode in octal."""
    return f"{place.mode:04o}"


def owner_of(place: Place) -> str:
    """The owner's name, or its number when it has none."""
    return _name_user(place.uid)


def group_of(place: Place) -> str:
    """The group's name, or its number when it has none."""
    return identify_group(place.gid)


def modified_of(place: Place) -> str | None:
    """When the file was written last; None for times that no calendar has."""
    try:
        when = datetime.datetime.fromtimestamp(int(place.modified), datetime.timezone.utc)
        return when.strftime("%Y-%m-%dT%H:%M:%SZ")
    except (ValueError, OverflowError, OSError):
        return None


@functools.lru_cache(maxsize=1024)
def _name_user(number: int) -> str:
    # Asked once per number: on hosts with a directory service each question goes over the network.
    try:
        return pwd.getpwuid(number).pw_name
    except KeyError:
        return str(number)


@functools.lru_cache(maxsize=1024)
def identify_group(number: int) -> str:
    try:
        return grp.getgrgid(number).gr_name
    except KeyError:
        return str(number)
