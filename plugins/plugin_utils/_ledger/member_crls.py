# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record which CRLs the members have in their ``crl_file``, and answer which of them lack a current one."""

from __future__ import annotations

import datetime
from collections.abc import Mapping

from ...module_utils._formats import times
from ...module_utils._protocol.key_services import CrlDates
from .._vault.contract import Vault
from .entries import observed_cas, observed_keys
from .entries.observed_keys import ObservedKey, ObservedKeys


def record(vault: Vault | None, host: str, crls_by_key: Mapping[str, Mapping[str, CrlDates]]) -> list[str]:
    """Store what a host has reported for each of its keys with a ``crl_file``, and return warnings."""

    def change(keys: ObservedKeys) -> None:
        for key in keys.keys() & crls_by_key.keys():
            keys[key].crls = observed_keys.parse_crls(crls_by_key[key])

    return observed_keys.update(vault, host, change) if crls_by_key else []


class CurrentCrls:
    """The latest CRLs that the CAs of some members have reported."""

    def __init__(self, vault: Vault, keys_by_host: Mapping[str, ObservedKeys]) -> None:
        ca_ids: set[str] = set()
        for keys in keys_by_host.values():
            for observed in keys.values():
                ca_ids.update(observed.crls)
        self._dates = observed_cas.read_all(vault, ca_ids)

    def is_lacking(self, observed: ObservedKey, now: datetime.datetime) -> bool:
        """Return whether a key's file has a CRL that has expired, or that its CA has replaced."""
        for ca_id, dates in observed.crls.items():
            if dates["next_update"] and times.parse(dates["next_update"]) <= now:
                return True
            latest = self._dates[ca_id]["this_update"] if ca_id in self._dates else ""
            if latest and times.parse(dates["this_update"]) < times.parse(latest):
                return True
        return False
