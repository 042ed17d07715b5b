# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the chains of the CAs that have certified decryption keys, which may be recovered when the CA is long gone.

A host's certificates from one CA share a note, so the notes are few, and one listing finds those of any number of keys.
A chain is a host's claim. It is stored under the host's name, so that it reaches only the owners of that host's keys.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import chain

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, paths
from .....module_utils._lifecycle.pkcs12 import key_certificates
from .....module_utils._pki.keys import certificate_parts
from ...vault import paging
from ...vault.contract import Vault
from . import notes

_FORMAT = "keyops-ca-chain/1"
#: The digits of a note's name that identify host and issuer. The others are of its content.
_DIGITS = 32
_MAX_NOTE_LENGTH = 256 * 1024


def add(vault: Vault, host: str, chains: Iterable[Sequence[bytes]]) -> None:
    """Store the chains that the vault lacks. Each is given as a key's DER certificate, followed by those of its CAs."""
    texts_by_path = {}
    for certificate, *ca_certificates in chains:
        text = " ".join(map(canonical.encode_base64, ca_certificates))
        if 0 < len(text) <= _MAX_NOTE_LENGTH:
            name = _identify_issuer(host, certificate) + canonical.hash_bytes(text.encode())[:_DIGITS]
            texts_by_path[paths.ca_chain(name)] = text
    if not texts_by_path:
        return
    new_paths = texts_by_path.keys() - vault.exists(texts_by_path)
    if new_paths:
        vault.create({path: notes.dump(_FORMAT, certificates=texts_by_path[path]) for path in new_paths})


def add_from(vault: Vault, host: str, certificates: Iterable[bytes], ca_certificates: Iterable[bytes]) -> None:
    """Store the chains of a host's DER certificates, as far as they are among the DER ``ca_certificates``."""
    candidates = key_certificates.parse_all(ca_certificates)
    leaves = {_identify_issuer(host, leaf.der): leaf for leaf in key_certificates.parse_all(certificates)}.values()
    add(vault, host, ([leaf.der, *key_certificates.find_chain(leaf, candidates)] for leaf in leaves))


def read(vault: Vault, hosts: Mapping[bytes, Collection[str]]) -> dict[bytes, list[bytes]]:
    """Return, for each DER certificate, the unverified certificates that its ``hosts`` have stored for its issuer."""
    issuers = {der: [_identify_issuer(host, der) for host in sorted(names)] for der, names in hosts.items()}
    if not issuers:
        return {}
    stored: dict[str, list[bytes]] = {issuer: [] for issuer in chain.from_iterable(issuers.values())}
    note_paths = [path for path in paging.walk_paths(vault, paths.CA_CHAINS) if _get_issuer(path) in stored]
    for path, content in sorted(vault.read(note_paths).items()):
        stored[_get_issuer(path)] += _parse(content)
    return {der: list(chain.from_iterable(stored[issuer] for issuer in names)) for der, names in issuers.items()}


def _identify_issuer(host: str, certificate: bytes) -> str:
    """Return a digest of a host, and of the name and the key identifier of a DER certificate's issuer."""
    name = certificate_parts.read(certificate, tolerant=True).fields[2].whole
    _own, identifier = certificate_parts.read_key_identifiers(certificate)
    return canonical.hash_bytes(notes.hash_host(host).encode() + name + identifier)[:_DIGITS]


def _get_issuer(path: str) -> str:
    return path.removeprefix(paths.CA_CHAINS)[:_DIGITS]


def _parse(content: bytes) -> list[bytes]:
    """Return the certificates in a note; none if it is invalid."""
    note = notes.load(content, _FORMAT, ("certificates",))
    try:
        return [canonical.decode_base64(text) for text in note["certificates"].split()] if note else []
    except FormatError:
        return []
