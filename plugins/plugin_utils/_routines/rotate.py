# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role rotate. The module rotated_keys decides everything, and lists in its ``progress`` what it needs first.

1. The first pass rotates what depends on no intermediate CA in the batch. A host's own CAs come before all else.
2. Each CA on a host or a token is asked once for its CRL. The reply shows whether the CA has changed.
   A host that is down still has its CAs asked, and fails only then, unless its failure is to end the play.
3. One more pass for each level of intermediates rotates the keys below them (_rotation/ca_passes.py).
   A station then has the CRLs renewed that its delivered certificates need.
4. Two more passes switch the keys on shared HSMs (_rotation/shared_switches.py).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypedDict

from ...module_utils._errors import HostError, OptionError
from ...module_utils._protocol.common import TaskResult
from .._ansible.lifecycle_action import HostUnreachable
from .._certificates import ca_dependants, crl_renewals
from .._declaration import declared_keys
from .._errands import kinds, order, problems
from .._errands.problems import Problem
from .._items import declarations
from .._rotation.rotation_progress import Requests
from . import crls, declared_csrs, services
from .certification import Certification, WaitingCsr
from .routine import Routine, select_values
from .run import Run, Stopped


class Inputs(TypedDict, total=False):
    """The role's variables, before the modules validate them."""

    #: The options of rotated_keys.
    options: dict[str, Any]
    #: The play has batches, so step 4 is left to a later play with all hosts.
    defers_shared_keys: bool
    #: In that later play, the host's result of its batch.
    earlier_result: TaskResult


class Rotate(Routine[Inputs]):
    """Replace the keys and certificates of a host that are due."""

    name = "rotate"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._options = inputs["options"]
        self._declared = declarations.read_leniently(self._options["keys"])  # rotated_keys refuses anything else
        #: The latest result of rotated_keys.
        self._result: TaskResult = {}
        #: The errands that renew CRLs; None until they are sent.
        self._crl_tickets: list[crls.Renewal] | None = None
        self._problems: list[Problem] = []
        self._has_people = "keyops_people" in run.play.variables
        has_tasks = "notify_tasks" in self._options
        settings = services.Settings(self._options.get("issuer"), has_tasks, self._options.get("settling_time"))
        self._services = services.Services(run, self._declared, settings)

    def proceed(self) -> None:
        if "earlier_result" in self.inputs:
            self._result = self.run.remember(lambda: self.inputs["earlier_result"])
            self.run.has_changed = self._result["changed"]
            self._crl_tickets = []
            self._switch_shared_keys()
            return
        try:
            self._run_pass({})  # 1
        except HostUnreachable:
            self._renew_crls_without_host()
            raise
        except Stopped as interruption:
            if interruption.result["error_class"] == HostError.__name__:  # as an unreachable host in a batch is
                self._renew_crls_without_host()
            raise
        self._await_crls()  # 2
        self._rotate_below_cas()  # 3
        self._problems += self._renew_delivered_crls()
        if not self.inputs.get("defers_shared_keys"):
            self._switch_shared_keys()  # 4

    def build_result(self) -> TaskResult:
        found = [problems.read(self._result)] if "error_class" in self._result else []
        found += self._problems
        found += crls.list_problems(self._crl_tickets or ())
        return {
            **select_values(self._result),
            "changed": self.run.has_changed,  # keyops_rotation covers all tasks of the role
            "services": self._services.describe(),
            **problems.build_result(found),
        }

    @property
    def _progress(self) -> Mapping[str, Any]:
        """The state of the rotation; empty if nothing is left to do."""
        progress: Mapping[str, Any] = self._result.get("progress", {})
        return progress

    def _run_pass(self, previous: Mapping[str, Any]) -> None:
        """Call rotated_keys and do what it requests, until it needs nothing more for this pass."""
        self._call(previous)
        while self._progress:
            if self._crl_tickets is None and not self._has_unfinished_ca():
                self._send_crl_errands()
            requests = Requests(**self._progress["requests"])
            self.run.owes_notification = bool(requests.served)
            certification = self._certify(requests)
            self.run.owes_notification = False
            notification = self._notify(requests)
            if not requests.resumes:
                return
            if not (requests.waiting or requests.uncertified or requests.served):
                self.run.wait_for_round()  # it may need the results of the other hosts
            answers = {"certify_problems": certification.list_causes(), "held": certification.held}
            self._call({"progress": self._progress, "notification": notification, **answers})

    def _call(self, previous: Mapping[str, Any]) -> None:
        result = self.run.call("rotated_keys", {**self._options, "previous": previous}, duty="archiver")
        if result.get("failed") and "progress" not in result:
            self._stop(result)
        self._result = result

    def _stop(self, result: TaskResult) -> None:
        failure = {**select_values(result), **problems.read(result), "failed": True}
        failure.pop("progress", None)
        failure["changed"] = self.run.has_changed
        if self._services.is_down:
            failure["services"] = self._services.describe()
        raise Stopped(failure)

    def _has_unfinished_ca(self) -> bool:
        """Return whether this pass may still change one of the host's own CAs."""
        if not self._progress["requests"]["resumes"]:
            return False
        keys = self._progress["keys"]
        cas = [item.key for item in self._declared if item.usage == "certificate_signing"]
        return any(not keys.get(key, {}).get("is_stopped") for key in cas)

    def _certify(self, requests: Requests) -> Certification:
        """Obtain the requested certificates, and return the outcome."""
        issuer = self._options.get("issuer")
        certification = Certification(self.run, issuer, self._describe_records)
        if not issuer and "certify_tasks" in self._options:  # those tasks then also renew certificates
            issuer = {"tasks": self._options["certify_tasks"]}
        certification.obtain(declared_csrs.describe(self._declared, requests.waiting, issuer))
        if requests.resumes and requests.uncertified:
            # rotated_keys evaluates the files that these tasks leave, so their answers are not needed.
            for to_certify in requests.uncertified:
                variables = {"keyops_to_certify": to_certify}
                self.run.send(kinds.RunIssuerTasks(path=self._options["certify_tasks"], variables=variables))
            self.run.wait()
        return certification

    def _describe_records(self, csrs: Sequence[WaitingCsr]) -> Mapping[str, Any]:
        rows = [{**csr.row, "renew": False, "replaces": None} for csr in csrs]  # options of key_certificate alone
        certified = declarations.read([csr.item for csr in declared_csrs.describe(self._declared, rows)])
        return declared_csrs.describe_records(self._options, self._declared, certified, self.run.warn)

    def _notify(self, requests: Requests) -> Mapping[str, Any]:
        """Notify the requested services, and return what key_services has observed."""
        if not requests.served:
            return {}
        result = self._services.notify(requests.served, requests.announced, requests.handlers)
        if "notification" not in result:
            self._stop({**self._result, **problems.read(result)})
        notification: Mapping[str, Any] = result["notification"]
        return notification

    def _send_crl_errands(self) -> None:
        """Have the next wait also renew the CRLs, once every host has finished the first pass over its CAs."""
        self.run.stage = order.below_cas(1)
        self._crl_tickets = []
        if not self._progress.get("crls", True):
            return
        default_issuer = self._options.get("issuer")
        try:
            declared_keys.require_valid(self._declared)
            issuers = crl_renewals.list_issuers(self._declared, default_issuer)
        except OptionError as error:
            self._problems.append(problems.add_context(problems.of_error(error), "the CRLs were not renewed"))
            return
        self._crl_tickets = crls.ask_issuers(self.run, issuers, self._progress.get("dependants", {}))

    def _may_have_delivered(self) -> bool:
        """Return whether this is a routine run on a station. One without items may get them only for a delivery."""
        is_station = self._has_people or bool(self._options.get("exports")) or not self._declared
        return is_station and not self._options["compromised"]

    def _renew_delivered_crls(self) -> list[Problem]:
        if not self._may_have_delivered():
            return []
        return crls.renew_delivered(self.run, {}, self._has_people, bool(self._options.get("exports")))

    def _renew_crls_without_host(self) -> None:
        """Ask the CAs of a host that is down, since it may be their only member, and others still need their CRLs."""
        if self._options["compromised"] or self.run.play.are_errors_fatal:
            return
        if self._crl_tickets is None:
            self._send_crl_errands()
        if self._crl_tickets:
            self.run.wait()
        for problem in [*crls.list_problems(self._crl_tickets or ()), *self._renew_delivered_crls()]:
            self.run.warn(f"{self.run.play.host}: {problem['msg']}")

    def _await_crls(self) -> None:
        """Wait for the CRL renewals that are still pending. A host without other work then usually needs no task."""
        if not self._crl_tickets:
            return
        has_shared_keys = self._progress.get("needs_pass") and not self.inputs.get("defers_shared_keys")
        self.run.wait(is_final=not (has_shared_keys or self._may_have_delivered() or self._list_keys_below_cas()))

    def _list_keys_below_cas(self) -> list[str]:
        if not self._progress:
            return []
        return ca_dependants.list_waiting(self._progress["dependants"], self._progress["ca_level"])

    def _has_further_level(self) -> bool:
        dependants = self._progress.get("dependants", {})
        return any(dependant["level"] > self._progress["ca_level"] for dependant in dependants.values())

    def _rotate_below_cas(self) -> None:
        while self._has_further_level():
            self.run.stage = order.below_cas(self._progress["ca_level"] + 1)
            self.run.wait()
            # Only now have the CAs above this level made their changes.
            if not self.run.remember(self._list_keys_below_cas):
                return
            self._run_pass({"progress": self._progress, "starts_ca_pass": True})

    def _switch_shared_keys(self) -> None:
        for stage in (order.JOIN_SHARED_KEYS, order.SWITCH_SHARED_KEYS):
            if self._progress.get("needs_pass"):
                self.run.stage = stage
                self.run.wait()
                self._run_pass({"progress": self._progress})
