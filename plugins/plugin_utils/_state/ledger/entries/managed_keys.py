# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record in the vault which keys with certificates were provisioned on a host, so that rotate can miss none.

A role may declare keys that the inventory does not have. A note names only the two paths, so renewals add none, and one
listing tells which are new or undeclared. Notes are never removed: the host reports whether the key still exists.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from .....module_utils._base.formats import canonical, paths
from ...vault.contract import Vault
from . import notes

_FORMAT = "keyops-managed/1"
#: The digits of each of the two digests in a note's name.
_DIGITS = 24


def record(vault: Vault, host: str, certificate_paths: Mapping[str, str]) -> None:
    """Note the keys of a host that are new to the vault; ``certificate_paths`` is by key reference."""
    if not certificate_paths:
        return
    host_digest = notes.hash_host(host)
    known = set(vault.list(paths.managed_keys_of(host_digest)))
    objects = {}
    for key, certificate in certificate_paths.items():
        path = paths.managed_key(host_digest, _hash(key) + _hash(certificate))
        if path not in known:
            objects[path] = notes.dump(_FORMAT, host=host, key=key, certificate=certificate)
    if objects:
        vault.create(objects)


def find_undeclared(vault: Vault, host: str, declared: Collection[str]) -> dict[str, str]:
    """Return, by key reference, the latest certificate path of each managed key that is not among ``declared``."""
    prefix = paths.managed_keys_of(notes.hash_host(host))
    declared_digests = {_hash(key) for key in declared}
    note_paths = []
    for path in vault.list(prefix):
        if path.removeprefix(prefix)[:_DIGITS] not in declared_digests:
            note_paths.append(path)

    found = notes.read(vault, note_paths, _FORMAT, ("host", "key", "certificate"))
    oldest_first = sorted(found, key=lambda note: note["created"])
    return {note["key"]: note["certificate"] for note in oldest_first}


def _hash(location: str) -> str:
    return canonical.hash_bytes(location.encode("utf-8", "surrogatepass"))[:_DIGITS]
