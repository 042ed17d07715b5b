# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that were archived from a keystore before its item declared a format.

Such a keystore counted as a copy, so it has no location note. The next archiving writes one, unless the file is gone.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ....module_utils._pki.keys.key_patterns import KeyPattern
from ..vault.contract import Vault
from . import location_notes, records


def find(
    vault: Vault, hosts: Collection[str], patterns: Sequence[KeyPattern], noted: Mapping[str, str]
) -> location_notes.KeyIdsByLocation:
    """Return, by path, the key that these hosts last archived from each match without a note. Reads all records.

    Args:
        noted: By location, the IDs of the keys that the location notes expect.
    """
    if not patterns:
        return {}
    own = [revision for revision in records.iterate_all_valid(vault) if revision.host in hosts]
    own.sort(key=lambda revision: (revision.created, revision.number))
    latest_by_key = {revision.key_id: revision for revision in own}

    latest_by_path = {}
    for revision in own:
        path = location_notes.normalize(revision.place)
        is_current = latest_by_key[revision.key_id] is revision
        if is_current and path not in noted and any(pattern.covers(path) for pattern in patterns):
            latest_by_path[path] = revision

    noted_ids = set(noted.values())
    unnoted = {path: revision.key_id for path, revision in latest_by_path.items() if revision.key_id not in noted_ids}
    if not unnoted:
        return {}
    # A key that once had a note was removed or given up on purpose.
    given_up = {key_id for host in hosts for _location, key_id in location_notes.find_ever_expected(vault, host)}
    given_up.update(key_id for host, key_id in location_notes.find_removed_keys(vault) if host in hosts)
    return {path: key_id for path, key_id in unnoted.items() if key_id not in given_up}
