# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that were recovered since a run last found them missing.

On a vault server, the duty restorer cannot record what it has seen (observed_keys.py). Its event names the host, the
keys and the request, and a host recovers a key only to the destination in the request. So these two show where a key
is. They do not show its certificate.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, ObjectNotFound, RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import spellings
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.observed_keys import ObservedKeys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def find(vault: Vault, keys_by_host: Mapping[str, ObservedKeys], events: Iterable[Event]) -> set[tuple[str, str]]:
    """Return the host and reference of each such key. A request is read only if its host had a missing key."""
    recovered = set()
    for event in events:
        if event.action != "recover" or event.outcome != "success":
            continue
        keys = keys_by_host.get(event.host, {})
        missing = [key for key, observed in keys.items() if 0 < observed.missing_after < event.number]
        if not missing:
            continue

        destinations = _read_destinations(vault, event)
        for key in spellings.match(keys, destinations).keys() & missing:
            recovered.add((event.host, key))
    return recovered


def _read_destinations(vault: Vault, event: Event) -> list[str]:
    """Return the normal forms of the locations to which an event's keys were recovered, as far as its request says."""
    request_id = activity.find_subject(event)
    if request_id is None:
        return []
    try:
        request = stored_requests.read_verified(vault, request_id)
    except (FormatError, RecoveryError, ObjectNotFound):
        return []  # the keys stay unknown
    destinations = [request.get_destination(key_id) for key_id, _detail in event.keys]
    return [KeyLocation.parse(destination).normal_form for destination in destinations if destination]
