# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role certify: obtain the missing certificates for CSRs that exist."""

from __future__ import annotations

from typing import Any, TypedDict

from ...module_utils._protocol.common import TaskResult
from .._declaration import declared_keys
from .._errands import problems
from .._errands.problems import Problem
from . import pending_requests
from .certification import Certification, WaitingCsr
from .routine import Routine, select_values
from .run import Run, Stopped


class Inputs(TypedDict):
    """The role's variables, before the modules validate them."""

    keys: list[Any]
    issuer: object


class Certify(Routine[Inputs]):
    """Certify the keys of a host."""

    name = "certify"

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._result: TaskResult = {}
        self._urgent: list[Problem] = []
        self._certification = Certification(run, inputs["issuer"])

    def proceed(self) -> None:
        run = self.run
        declared = declared_keys.read(self.inputs["keys"])
        items = declared_keys.select(declared, "key_certificate", self.inputs["issuer"], False, run.warn)
        if not items:
            return
        options = {"keys": items, "presume_requests": run.play.check_mode}
        self._result = run.call("key_certificate", options, duty="archiver")
        if self._result.get("failed") and not (self._result.get("changed") or self._result.get("waiting")):
            raise Stopped(self._result)

        # A key may have several items, each with another certificate.
        positions = {
            item.choose_certificate_path(): position for position, item in enumerate(declared) if item.has_request
        }
        csrs = []
        for row in self._result.get("waiting", ()):
            position = positions[row["certificate"]]
            csrs.append(WaitingCsr(row, self.inputs["keys"][position], position))
        self._certification.obtain(csrs)
        rows = self._result.get("results", ())
        self._certification.update_rows(rows, csrs)
        rows = [row for row in rows if row["key"] not in self._certification.problems]
        self._urgent = list(pending_requests.list_problems(rows, declared, self.run.play.check_mode).values())

    def build_result(self) -> TaskResult:
        found = [problems.find(self._result), self._certification.build_problem(), *self._urgent]
        return {**select_values(self._result), **problems.build_result(list(filter(None, found)))}
