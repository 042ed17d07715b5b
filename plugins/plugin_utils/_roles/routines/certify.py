# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role certify: obtain the missing certificates for CSRs that exist."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, TypedDict

from ..._ansible import failures, item_origins
from ..._ansible.failures import Failure
from ..._lifecycle.declaration import declared_keys, mistaken_items
from ..._tasks import key_certificate
from ..errands import calls
from .certification import Certification, WaitingCsr
from .routine import Routine
from .run import Run, Stopped

if TYPE_CHECKING:
    from ..._lifecycle.provisioning.pass_results import CertifiedValues


class Inputs(TypedDict):
    """The role's variables, before the modules validate them."""

    keys: list[Any]
    issuer: object


class Certify(Routine[Inputs]):
    """Certify the keys of a host."""

    name = "certify"

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._values: CertifiedValues = {}
        self._failure: Failure | None = None
        self._mistakes: Failure | None = None
        self._urgent: list[Failure] = []
        self._certification = Certification(run, inputs["issuer"])

    def proceed(self) -> None:
        run = self.run
        declared = declared_keys.read(self.inputs["keys"])
        issuer = self.inputs["issuer"]
        select = partial(declared_keys.select, module="key_certificate", issuer=issuer, notifies=False)
        separated = mistaken_items.separate(declared, select, issuer)
        self._mistakes = Failure.of_keys(separated.errors) if separated.errors else None
        items = separated.converted
        if not items:
            return
        options = calls.CertifyOptions(keys=items, presume_requests=run.play.check_mode)
        read_origin = partial(item_origins.read, run.play.templar, run.play.variables)
        entry = partial(key_certificate.run_for_role, separated.usable, read_origin)
        result = run.call(calls.CERTIFY, options, duty="archiver", entry=entry)
        waiting = result.values.get("waiting", [])
        if result.failure and not (result.changed or waiting):
            raise Stopped(result.raw)
        self._values = result.values
        self._failure = result.failure

        # A key may have several items, each with another certificate.
        positions = {
            item.choose_certificate_path(): position
            for position, item in enumerate(declared)
            if item.has_request and item in separated.usable
        }
        csrs = []
        for row in waiting:
            position = positions[row["certificate"]]
            csrs.append(WaitingCsr(row, self.inputs["keys"][position], position))
        self._certification.obtain(csrs)
        rows = result.values.get("results", [])
        self._certification.update_rows(rows, csrs)
        rows = [row for row in rows if row["key"] not in self._certification.failures]
        self._urgent = self._certification.list_urgent_requests(rows, declared)

    def build_result(self) -> CertifiedValues:
        found = [self._mistakes, self._failure, self._certification.build_failure(), *self._urgent]
        return {**self._values, **failures.defer(found)}
