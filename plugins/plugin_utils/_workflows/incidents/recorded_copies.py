# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep an incident open while a file in which the vault expects a stolen key is unexamined, even without an item."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedy_rows import offer
from ..._items.list_advice import DECLARE_ROLE
from ..._oversight.host_survey.survey import UnreadableKey
from ..._state.ledger import undeclared_keys
from ..._state.ledger.key_evidence import KeyEvidence
from .stolen_copies import FleetCopies


def find_files(evidence: KeyEvidence, hosts: Collection[str]) -> dict[str, list[str]]:
    """Return, by host, the files that should have one of these archived keys, without successors and old keys."""
    files = {}
    for name, host in evidence.read_involved(set(hosts)).items():
        stolen = {location: key_id for location, key_id in host.expected.items() if key_id in evidence.key_ids}
        keys = undeclared_keys.select((), stolen, {})
        files[name] = [key.file for key in keys if key.file]
    return files


def list_steps(files: Mapping[str, Collection[str]], fleet: FleetCopies) -> Iterator[str]:
    """Yield a step for each of these files that has no item, and that its host cannot read."""
    for host, copies in fleet.items():
        for key in copies.unchecked:
            has_own_step = key in copies.unseen_in_use or key in copies.needing_library
            if has_own_step or not isinstance(key, UnreadableKey) or key.path not in files.get(host, ()):
                continue
            problem = escape_controls(f"{host} had a stolen key in {key.path}, and cannot read that file")
            add = offer("Add it to keyops_keys with its passphrase", "add_item", host=host, key=key.path)
            yield f"{problem}. {add}, and run this again. {DECLARE_ROLE}."
