# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a retirement while the vault cannot tell whether another host of the inventory shares the keys.

The vault learns a host's keys when the host is provisioned. Until then, and in a vault that a mistyped path has
created, the only sign of a copy is the inventory: a copy usually keeps the name of its file. Hosts that use another
vault do not count, because this one never learns their keys.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterator, Sequence

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import offer
from ..._items.declarations import Declaration
from ..._state.ledger import holdings
from ..._state.ledger.history_index import HistoryIndex
from ..._state.vault.contract import Vault
from . import host_keys

_MAX_NAMED_HOSTS = 10

#: Returns the items of ``keyops_keys`` for a host of the inventory, or None if it cannot be evaluated.
ReadDeclared = Callable[[str], Sequence[Declaration] | None]


def require_none(
    vault: Vault, history: HistoryIndex, locations: Collection[str], hosts: Collection[str], read_declared: ReadDeclared
) -> None:
    """Raise OptionError if a host whose keys the vault has never seen declares a file named like one of these keys.

    Args:
        locations: The paths of the keys whose certificates are about to be revoked.
        hosts: The other hosts of the inventory.
    """
    names = {_shorten(location) for location in locations}
    candidates = set(hosts) - history.select_proving(hosts)
    suspects = []
    for host in host_keys.list_in_service(vault, candidates):
        declared = read_declared(host)
        if declared is None or not names.isdisjoint(_list_certified_names(declared)):
            suspects.append(host)
    # A host that only has copies of signing keys has registered none, but has reported their certificates.
    unseen = [host for host, certificates in holdings.find_certificates(vault, suspects).items() if not certificates]
    if not unseen:
        return

    listed = escape_controls(join_first(unseen, _MAX_NAMED_HOSTS))
    correct = offer("If keyops_vault is wrong, correct it", "correct")
    record = offer("run apply on these hosts", "run", playbook="apply")
    raise OptionError(
        f"host: the vault ({vault.address}) knows no key of {listed}, where keyops_keys has a file of the same name as "
        "one of this host's, or cannot be evaluated. If it has a copy, the retirement would revoke a certificate in "
        "use, so nothing was revoked or removed",
        correct + ". Otherwise " + record + ", or take them out of the inventory, and run this again.",
    )


def _list_certified_names(declared: Sequence[Declaration]) -> Iterator[str]:
    """Yield the shortened file name of each item of ``keyops_keys`` that has or requests a certificate."""
    for item in declared:
        if item.has_key and not item.is_absent and (item.certificate or item.options.get("request")):
            yield _shorten(item.key)


def _shorten(location: str) -> str:
    """Return a file's name or a label without suffixes: the same for a key, its successor and its predecessors."""
    name = KeyLocation.parse(location).kind.get_name(location)
    return os.path.basename(name).partition(".")[0]
