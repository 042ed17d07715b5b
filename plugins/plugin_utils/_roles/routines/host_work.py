# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The calls of applied_keys that the routine apply makes for one host, and what they have returned so far."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NoReturn, cast

from ....module_utils._base.errors import KeyLost
from ..._ansible.failures import Failure
from ..._items import declarations
from ..._lifecycle.provisioning.pass_results import UpkeepValues
from ..._lifecycle.rotation.actions import SCOPES
from ..._lifecycle.rotation.rotation_progress import Previous, Progress
from ..errands import calls
from . import services
from .run import Run, Stopped

if TYPE_CHECKING:
    from ..._lifecycle.rotation.key_results import KeyValues
    from ..._oversight.report.registered import ApplyResult

#: The return values that a later call lacks, and that still hold.
_LASTING_VALUES = frozenset([*UpkeepValues.__annotations__, "ansible_facts"])


class HostWork:
    """The state that the parts of the routine share.

    Attributes:
        values: The return values for the upkeep, with the latest ones for the renewals.
        progress: That of the renewals; None if nothing is left to do.
        failure: The latest one of the renewals.
        failures: Those of the upkeep, and any other that the summary cannot attribute to one key.
        losses: Those for lost keys.
    """

    def __init__(self, run: Run, options: calls.ApplyOptions) -> None:
        self.run = run
        self.options = options
        self.scope = SCOPES[options["scope"]]
        self.declared = declarations.read_leniently(options["keys"])  # applied_keys refuses anything else
        self.values: KeyValues = {}
        self.progress: Progress | None = None
        self.failure: Failure | None = None
        self.failures: list[Failure] = []
        self.losses: list[Failure] = []
        settings = services.Settings(options.get("issuer"), "notify_tasks" in options, options.get("settling_time"))
        self.services = services.Services(run, self.declared, settings)

    def call(self, previous: Previous) -> None:
        """Call applied_keys, and keep its result.

        Raises:
            Stopped: The options, the host or the vault have stopped it.
        """
        options: calls.ApplyOptions = {**self.options, "previous": previous}
        result = self.run.call(calls.APPLY, options, duty="archiver")
        upkeep_failure = result.values.pop("_upkeep_failure", None)
        for key_id, certificates in result.values.pop("_cleared", {}).items():
            self.services.cleared.setdefault(key_id, []).extend(certificates)
        self.accept(result.values)
        if upkeep_failure:
            failure = Failure.read(upkeep_failure)
            (self.losses if failure.is_any_of(KeyLost) else self.failures).append(failure)
        if result.failure and not result.is_complete:
            self.stop(result.failure)

        errors = self.progress.list_errors() if self.progress else {}
        self.failure = Failure.of_keys(errors) if errors else None

    def accept(self, values: KeyValues) -> None:
        """Take the return values of a call."""
        earlier = self.values
        lasting = {name: value for name, value in earlier.items() if name in _LASTING_VALUES}
        self.values = cast("KeyValues", {**lasting, **values})
        if earlier.get("_new_passphrases"):
            self.values["_new_passphrases"] = [*earlier["_new_passphrases"], *values.get("_new_passphrases", ())]
        dumped = values.get("progress")
        self.progress = Progress.load(dumped) if dumped else None

    def note_failure(self, failure: Failure | None) -> None:
        """Keep a failure for the end of the role."""
        if failure and failure not in (*self.failures, *self.losses):
            self.failures.append(failure)

    def stop(self, failure: Failure) -> NoReturn:
        """End the work on the host, since none of its keys can proceed."""
        self.values.pop("progress", None)
        self.progress = None
        if self.services.failure and self.services.failure is not failure:  # it may be that a service is down
            failure = Failure.join([failure, self.services.failure]) or failure
        failed: dict[str, Any] = {"changed": self.run.has_changed, **failure.build_result()}
        result = cast("ApplyResult", {**self.values, **failed})
        if self.services.is_down:
            result["services"] = self.services.describe()
        raise Stopped(result)
