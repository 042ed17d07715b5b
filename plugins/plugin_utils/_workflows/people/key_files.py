# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remove key files from the station, with the operation of private_key and all its checks."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base import option_specs
from ....module_utils._base.errors import KeyExists
from ....module_utils._protocol import private_key
from ....module_utils._protocol.common import ErrorRow
from ..._ansible import validation
from ..._ansible.managed_host import Placement
from ..._ansible.outcomes import Outcome
from ..._lifecycle.operations import generation, isolation
from ..._lifecycle.removal.derived_removals import DerivedRemoval
from .people_run import PeopleRun


def remove(
    run: PeopleRun, removals: Mapping[str, DerivedRemoval], unarchived: Collection[str] = ()
) -> dict[str, ErrorRow]:
    """Remove the keys at these locations, and return by location why a key has stayed.

    Args:
        unarchived: The locations of undelivered keys without a usable archive. They were never published, so nothing
            is encrypted to them, and a policy that requires archives does not keep them.
    """
    if not removals:
        return {}
    run.changed = True
    if run.host.check_mode:
        return {}

    items = [
        {"key": location, "state": "absent", "destroy_unarchived": location in unarchived} for location in removals
    ]
    params, _advice = validation.read(option_specs.NEW_KEYS, {"keys": items})
    host = replace(run.host, connection=run.connect(), policy=None)
    groups = run.settings.archiving["recovery_groups"] or []

    def remove_some(batch: Sequence[private_key.KeyItem]) -> Outcome[private_key.Row]:
        derived = {item["key"]: removals[item["key"]] for item in batch}
        return generation.generate(generation.Generation(host, batch, groups, Placement(), derived=derived))

    isolated = isolation.run_isolated(Outcome, params["keys"], remove_some)
    outcome: Outcome[private_key.Row] = isolated.outcome
    removed = {row["key"] for row in outcome.rows if row["state"] == "absent"}
    if isolated.is_fatal and outcome.failure:
        return dict.fromkeys(removals, outcome.failure.build_row())

    errors = dict(isolated.errors)
    for location in removals.keys() - removed - errors.keys():
        errors[location] = KeyExists(f"{location} was kept; see the warning about it").build_row()
    return errors
