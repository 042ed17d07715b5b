# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the certificates that the hosts of a shared decryption key have chosen (ADR 0032).

Each key and certificate content has a series, named by a digest of both. Of two hosts that extend a series at once,
exactly one succeeds. A stored certificate is an unverified claim, which the caller must validate.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, paths
from .....module_utils._custody.release import archived_certificates
from ...vault import numbered
from ...vault.contract import Vault
from .. import records
from . import notes

_FORMAT = "keyops-chosen-certificate/1"


@dataclass(frozen=True)
class Claim:
    """A DER certificate that a host has, according to an unverified claim."""

    host: str
    der: bytes


def find_ends(vault: Vault, names: Iterable[str]) -> dict[str, int]:
    """Return the number of the latest note in each series of chosen certificates, or 0."""
    return numbered.find_ends(vault, paths.chosen_certificate, names)


def read_claims(vault: Vault, key_ids: Mapping[str, str], ends: Mapping[str, int]) -> dict[str, list[Claim]]:
    """Return the last choice of each series. An empty series has the key's archived certificates, newest first."""
    claims = {}
    names_by_path = {paths.chosen_certificate(name, ends[name]): name for name in key_ids if ends[name]}
    for path, content in vault.read(names_by_path).items():
        claims[names_by_path[path]] = _parse(content)

    unchosen = {name: key_id for name, key_id in key_ids.items() if not ends[name]}
    revisions = records.read_valid(vault, unchosen.values())
    for name, key_id in unchosen.items():
        hosts: dict[bytes, str] = {}
        for revision in revisions[key_id]:
            hosts.update(dict.fromkeys(revision.certificates, revision.host))
        claims[name] = [Claim(hosts[der], der) for der in archived_certificates.sort_newest_first(hosts)]
    return claims


def propose(vault: Vault, host: str, certificates: Mapping[str, bytes], ends: Mapping[str, int]) -> dict[str, int]:
    """Append a DER certificate to each series. Return the new end of each series that another host extended first."""
    names_by_path = {paths.chosen_certificate(name, ends[name] + 1): name for name in certificates}
    objects = {}
    for path, name in names_by_path.items():
        objects[path] = notes.dump(_FORMAT, host=host, certificate=canonical.encode_base64(certificates[name]))
    created = vault.create(objects)
    return {name: ends[name] + 1 for path, name in names_by_path.items() if path not in created}


def _parse(content: bytes) -> list[Claim]:
    """Return the claim in a note; none if the note is invalid."""
    note = notes.load(content, _FORMAT, ("host", "certificate"))
    try:
        return [Claim(note["host"], canonical.decode_base64(note["certificate"]))] if note else []
    except FormatError:
        return []
