# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Renew a host's overdue certificates after its vault has stopped answering (_lifecycle/loop/outages.py)."""

from __future__ import annotations

import os
from typing import cast

from ....module_utils._base import option_specs
from ....module_utils._base.errors import VaultUnavailable
from ..._ansible import validation
from ..._ansible.failures import Failure
from ..._state.log import good_standing
from ..._state.vault import backends
from ..._state.vault.named import describe_address
from ..errands import calls
from .run import Run

#: The options that still apply. Without recovery groups nothing is archived, so a later run updates the records.
_KEPT_OPTIONS = ("keys", "issuer", "only", "ahead", "key_owner", "notify_tasks", "settling_time", "handlers")


def select_options(run: Run, options: calls.ApplyOptions, failure: Failure) -> calls.ApplyOptions | None:
    """Return the options of applied_keys for that, or None if this failure leaves nothing to renew."""
    if not failure.is_any_of(VaultUnavailable) or options.get("compromised"):
        return None
    address = run.remember(lambda: _find_remembered_vault(run))
    if not address:
        return None
    kept = {name: value for name, value in options.items() if name in _KEPT_OPTIONS}
    return cast("calls.ApplyOptions", {**kept, "scope": "rotate", "recovery_groups": [], "outage": address})


def _find_remembered_vault(run: Run) -> str:
    """Return the address of the host's vault, unless that is a missing file or no key is remembered from it."""
    options = run.play.select_vault("archiver").get("vault")
    if not options:
        return ""
    options = validation.read(option_specs.VAULT, {"vault": options})[0]["vault"]  # adds the defaults
    address = describe_address(options)
    if backends.select(options).is_local_database and not os.path.exists(address.partition(" ")[2]):
        return ""
    return address if good_standing.Memory(address, run.play.host) else ""
