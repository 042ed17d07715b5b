# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role services, and the distribution of roots and CRLs after a rotation or an incident."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypedDict

from ..._ansible import failures
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.loop import results
from . import published_crls, services
from .routine import Routine
from .run import Run

if TYPE_CHECKING:
    from ..._lifecycle.loop.results import OutcomeRow
    from ..._oversight.report.registered import ServeResult


class Inputs(TypedDict, total=False):
    """The role's variables, before the modules validate them."""

    keys: list[Any]
    issuer: object
    #: Whether ``keyops_rotation_notify`` is set.
    notifies: bool
    settling_time: object
    #: The login for the vault.
    duty: str
    #: ``rotate`` or ``compromise``: write ``ca_file`` and ``crl_file``, and notify only the services of these files.
    distributes_after: str
    #: The ``outcomes`` of the rotation.
    outcomes: dict[str, OutcomeRow]


class Serve(Routine[Inputs]):
    """Bring the services of a host up to date."""

    name = "serve"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        settings = services.Settings(
            inputs["issuer"], inputs["notifies"], inputs.get("settling_time"), inputs.get("duty", "archiver")
        )
        self._services = services.Services(run, declared_keys.read(inputs["keys"]), settings)

    def proceed(self) -> None:
        inputs = self.inputs
        if "distributes_after" not in inputs:
            self._services.notify(None, [])
            return
        replaced = results.list_replaced(inputs.get("outcomes", {}))
        trust = self._services.update_trust(inputs["distributes_after"], replaced)
        if trust.served:
            self._services.has_handler = self.run.has_listener()
            self._services.notify(trust.served, trust.changed_keys)
        published_crls.maintain(self.run, [])  # a CA may have signed a CRL for the members

    def build_result(self) -> ServeResult:
        mistakes = self._services.find_mistakes(only_for_trust="distributes_after" in self.inputs)
        return {"services": self._services.describe(), **failures.defer([*self._services.list_failures(), mistakes])}
