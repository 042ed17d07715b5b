# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the errors that prevent deliveries, so that they hold up no ban and no revocation."""

from __future__ import annotations

from types import TracebackType

from ....module_utils._base import remedies
from ....module_utils._base.errors import HostError, KeyopsError, VaultError
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from .people_run import PeopleRun


class Obstacles:
    """The errors of one task in what only deliveries need, such as the help desk's certificate or the station."""

    def __init__(self) -> None:
        self.errors: list[Exception] = []

    def __enter__(self) -> None:
        """Begin steps that only deliveries need."""

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: TracebackType | None) -> bool:
        """Keep their error for ``report``, unless it is the vault's, which revocations need too."""
        if isinstance(error, VaultError) or not isinstance(error, (KeyopsError, HostUnreachable)):
            return False
        self.errors.append(error)
        return True

    def report(self, run: PeopleRun) -> None:
        """Raise the first error if the run has nothing to revoke, or else fail at its end."""
        if not self.errors:
            return
        if not any(planned.ends_keys for planned in run.plan.people.values()):
            raise self.errors[0]
        run.record_problem("everyone", _describe(self.errors[0], run.host.name))


def _describe(error: Exception, station: str) -> ErrorRow:
    if isinstance(error, KeyopsError):
        error_class = Failure.of_error(error).error_class
        cause = error.cause
        remedy = error.remedy + ". " if error.remedy.text else error.remedy
        remedy += offer("Correct that, and run this again", "repeat")
    else:
        error_class = HostError.__name__
        cause = str(error)
        remedy = offer(f"Make {station} reachable, and run this again", "reach_host", host=station)
    message = remedies.format_line(
        f"{cause.strip().removesuffix('.')}. This stops deliveries, but no revocation", remedy
    )
    return Failure(message, error_class, remedies=remedy.steps).build_row()
