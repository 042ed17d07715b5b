# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role rotate. The module rotated_keys decides everything, and lists in its ``progress`` what it needs first.

1. The first pass rotates what depends on no intermediate CA in the batch. A host's own CAs come before all else.
2. Each CA on a host or a token is asked once for its CRL. The reply shows whether the CA has changed.
   A host that is down still has its CAs asked, and fails only then, unless its failure is to end the play.
3. One more pass for each level of intermediates rotates the keys below them (_lifecycle/rotation/ca_passes.py).
   A station then has the CRLs renewed that its delivered certificates need.
4. Two more passes switch the keys on shared HSMs (_lifecycle/rotation/shared_switches.py).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, NoReturn, TypedDict

from ....module_utils._base.errors import HostError, OptionError
from ....module_utils._base.messages import Message
from ....module_utils._protocol.key_certificate import WaitingRow
from ..._ansible import failures
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from ..._certificates import ca_dependants, crl_renewals, due_dates
from ..._items import declarations, typed_times
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.rotation.rotation_progress import Previous, Progress, Requests
from ..errands import calls, order
from . import crls, declared_csrs, role_calls, services
from .certification import Certification, WaitingCsr
from .routine import Routine
from .run import Run, Stopped

if TYPE_CHECKING:
    from ....module_utils._protocol.rotated_keys import ApplyOptions
    from ..._lifecycle.provisioning.service_outcomes import Notification
    from ..._lifecycle.rotation.apply_plans import ApplyPlan
    from ..._lifecycle.rotation.rotation_results import RotatedValues
    from ..._oversight.report.registered import RotationResult


class Inputs(TypedDict, total=False):
    """The role's variables, before the modules validate them."""

    options: calls.RotateOptions
    #: The play has batches, so step 4 is left to a later play with all hosts.
    defers_shared_keys: bool
    #: In that later play, the host's result of its batch.
    earlier_result: RotationResult


class Rotate(Routine[Inputs]):
    """Replace the keys and certificates of a host that are due."""

    name = "rotate"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._options: calls.RotateOptions = inputs["options"]
        self._declared = declarations.read_leniently(self._options["keys"])  # rotated_keys refuses anything else
        #: These three are from the latest result of rotated_keys. It has no progress if nothing is left to do.
        self._values: RotatedValues = {}
        self._failure: Failure | None = None
        self._progress: Progress | None = None
        #: The errands that renew CRLs; None until they are sent.
        self._crl_tickets: list[crls.Renewal] | None = None
        self._crl_failures: list[Failure] = []
        # In an incident, the search of the host reports it.
        self._unreadable = None if self._options["compromised"] else role_calls.find_unreadable_lists(run)
        self._has_people = "keyops_people" in run.play.variables
        has_tasks = "notify_tasks" in self._options
        settings = services.Settings(self._options.get("issuer"), has_tasks, self._options.get("settling_time"))
        self.services = services.Services(run, self._declared, settings)

    def proceed(self) -> None:
        if "earlier_result" in self.inputs:
            earlier = self.run.remember(lambda: self.inputs["earlier_result"])
            self._accept(
                calls.ROTATE.read(earlier).values, Failure.read(earlier) if earlier.get("error_class") else None
            )
            self.run.has_changed = earlier["changed"]
            self._crl_tickets = []
            self._switch_shared_keys()
            return
        self.check_times()
        role_calls.check(self.run, self._declared)
        self.begin()
        self.finish()

    def plan(self, skipped: list[str]) -> ApplyPlan:
        """Return the plan for the role apply. If that is idle, this call has taken the place of ``begin``."""
        self._options = {**self._options, "_apply": {"plans": True, "skipped": skipped}}
        with self._renewing_crls_if_down():
            self._call({})
        self._options["_apply"] = {}
        return self._values.pop("_plan")

    def begin(self, limits: ApplyOptions | None = None) -> None:
        """Make the first call of the first pass. The role apply gives the ``limits``."""
        if limits is not None:
            self._options = {**self._options, "_apply": limits}
        with self._renewing_crls_if_down():
            self._call({})  # 1

    def finish(self, ends_routine: bool = True) -> None:
        """Do all that follows the first call. ``ends_routine`` is false if the caller has further steps."""
        with self._renewing_crls_if_down():
            self._finish_pass()
        self._await_crls(ends_routine)  # 2
        self._rotate_below_cas()  # 3
        self._crl_failures += self._renew_delivered_crls()
        if not self.inputs.get("defers_shared_keys"):
            self._switch_shared_keys()  # 4

    def check_times(self) -> None:
        """Refuse a wrong time under its variable's name. The module would name its own option."""
        if before := self._options.get("before"):
            variable = "keyops_rotate_before"
            due_dates.read_before(typed_times.read_timestamp(str(before), variable), variable)
        if before := self._options.get("renew_before"):
            variable = "keyops_renew_before"
            if typed_times.resembles_period(str(before)):
                raise OptionError(
                    f"{variable}: it takes a time, not a period. To renew certificates that long before they expire, "
                    "set keyops_rotate_ahead instead. If the variable is your own, use a prefix other than keyops_"
                )
            due_dates.read_before(typed_times.read_timestamp(str(before), variable), variable, due_dates.RENEWAL)

    @contextmanager
    def _renewing_crls_if_down(self) -> Iterator[None]:
        try:
            yield
        except HostUnreachable:
            self._renew_crls_without_host()
            raise
        except Stopped as interruption:
            if interruption.failure.error_class == HostError.__name__:  # as an unreachable host in a batch is
                self._renew_crls_without_host()
            raise

    def build_result(self) -> RotationResult:
        found = [self._failure, *self._crl_failures, *crls.list_failures(self._crl_tickets or ()), self._unreadable]
        result: RotationResult = {
            **self._values,
            "changed": self.run.has_changed,  # keyops_rotation covers all tasks of the role
            "services": self.services.describe(),
            **failures.defer(found),
        }
        if self._unreadable:
            result["_unreadable_lists"] = self._unreadable.dump()
        return result

    def _run_pass(self, previous: Previous) -> None:
        """Call rotated_keys and do what it requests, until it needs nothing more for this pass."""
        self._call(previous)
        self._finish_pass()

    def _finish_pass(self) -> None:
        while self._progress:
            if self._crl_tickets is None and not self._has_unfinished_ca(self._progress):
                self._send_crl_errands()
            requests = self._progress.requests
            self.run.owes_notification = bool(requests.served)
            certification = self._certify(requests)
            self.run.owes_notification = False
            previous = Previous(
                progress=self._values["progress"],
                certify_problems=certification.list_causes(),
                certify_remedies={key: list(failure.remedies) for key, failure in certification.failures.items()},
                held=certification.held,
            )
            if requests.served:
                previous["notification"] = self._notify(requests)
            if not requests.resumes:
                return
            if not (requests.waiting or requests.served):
                self.run.wait_for_round()  # it may need the results of the other hosts
            self._call(previous)

    def _call(self, previous: Previous) -> None:
        options: calls.RotateOptions = {**self._options, "previous": previous}
        result = self.run.call(calls.ROTATE, options, duty="archiver")
        if result.failure and not result.is_complete:
            self._stop(result.values, result.failure)
        self._accept(result.values, result.failure)

    def _accept(self, values: RotatedValues, failure: Failure | None) -> None:
        new_passphrases = [*self._values.get("_new_passphrases", ()), *values.get("_new_passphrases", ())]
        self._values = {**values, "_new_passphrases": new_passphrases} if new_passphrases else values
        self._failure = failure
        dumped = values.get("progress")
        self._progress = Progress.load(dumped) if dumped else None

    def _stop(self, values: RotatedValues, failure: Failure) -> NoReturn:
        result: RotationResult = {
            **values,
            "changed": self.run.has_changed,
            "failed": True,
            "msg": failure.message,
            "error_class": failure.error_class,
            "remedies": list(failure.remedies),
        }
        result.pop("progress", None)
        if self.services.is_down:
            result["services"] = self.services.describe()
        raise Stopped(result)

    def _has_unfinished_ca(self, progress: Progress) -> bool:
        """Return whether this pass may still change one of the host's own CAs."""
        cas = [item.key for item in self._declared if item.usage == "certificate_signing"]
        return progress.requests.resumes and any(not progress.of(key).is_stopped for key in cas)

    def _certify(self, requests: Requests) -> Certification:
        """Obtain the requested certificates, and return the outcome."""
        issuer = self._options.get("issuer")
        certification = Certification(self.run, issuer, self._describe_records)
        certification.obtain(declared_csrs.describe(self._declared, requests.waiting))
        return certification

    def _describe_records(self, csrs: Sequence[WaitingCsr]) -> calls.ProvisionOptions:
        # These two are options of key_certificate alone.
        rows: list[WaitingRow] = [{**csr.row, "renew": False, "replaces": None} for csr in csrs]
        certified = declarations.read([csr.item for csr in declared_csrs.describe(self._declared, rows)])
        return declared_csrs.describe_records(self._options, self._declared, certified)

    def _notify(self, requests: Requests) -> Notification:
        """Notify the requested services, and return what key_services has observed."""
        notification = self.services.notify(requests.served, requests.announced, requests.handlers)
        if notification is None:
            self._stop(self._values, self.services.failure or Failure())
        return notification

    def _send_crl_errands(self) -> None:
        """Have the next wait also renew the CRLs, once every host has finished the first pass over its CAs."""
        self.run.stage = order.below_cas(1)
        self._crl_tickets = []
        if self._progress and not self._progress.crls:
            return
        default_issuer = self._options.get("issuer")
        try:
            declared_keys.require_valid(self._declared)
            issuers = crl_renewals.list_issuers(self._declared, default_issuer)
        except OptionError as error:
            self._crl_failures.append(Failure.of_error(error).add_context("the CRLs were not renewed"))
            return
        self._crl_tickets = crls.ask_issuers(self.run, issuers, self._progress.dependants if self._progress else {})

    def _may_have_delivered(self) -> bool:
        """Return whether this is a routine run on a station. One without items may get them only for a delivery."""
        is_station = self._has_people or bool(self._options.get("exports")) or not self._declared
        return is_station and not self._options["compromised"]

    def _renew_delivered_crls(self) -> list[Failure]:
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
        for failure in [*crls.list_failures(self._crl_tickets or ()), *self._renew_delivered_crls()]:
            self.run.report(Message("crl-not-renewed-before-failure", failure.message, failure.remedy))

    def _await_crls(self, ends_routine: bool) -> None:
        """Wait for the CRL renewals that are still pending. A host without other work then usually needs no task."""
        if not self._crl_tickets:
            return
        has_shared_keys = self._progress and self._progress.needs_pass and not self.inputs.get("defers_shared_keys")
        has_more_steps = has_shared_keys or self._may_have_delivered() or self._list_keys_below_cas()
        self.run.wait(is_final=ends_routine and not has_more_steps)

    def _list_keys_below_cas(self) -> list[str]:
        if not self._progress:
            return []
        return ca_dependants.list_waiting(self._progress.dependants, self._progress.ca_level)

    def _rotate_below_cas(self) -> None:
        while self._progress and self._progress.has_further_level():
            self.run.stage = order.below_cas(self._progress.ca_level + 1)
            self.run.wait()
            # Only now have the CAs above this level made their changes.
            if not self.run.remember(self._list_keys_below_cas):
                return
            self._run_pass({"progress": self._values["progress"], "starts_ca_pass": True})

    def _switch_shared_keys(self) -> None:
        for stage in (order.JOIN_SHARED_KEYS, order.SWITCH_SHARED_KEYS):
            if self._progress and self._progress.needs_pass:
                self.run.stage = stage
                self.run.wait()
                self._run_pass({"progress": self._values["progress"]})
