# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the errands of a host's renewals. applied_keys decides everything, and lists in its ``progress`` what it needs.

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
from typing import TYPE_CHECKING

from ....module_utils._base.errors import HostError, OptionError
from ....module_utils._base.messages import Message
from ....module_utils._protocol.key_certificate import WaitingRow
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from ..._certificates import ca_dependants, crl_renewals
from ..._items import declarations
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.rotation.rotation_progress import Previous, Progress, Requests
from ..errands import calls, order
from . import crls, declared_csrs
from .certification import Certification, WaitingCsr
from .host_work import HostWork
from .run import Stopped

if TYPE_CHECKING:
    from ..._lifecycle.provisioning.service_outcomes import Notification


class Renewals:
    """The renewals of one host, after the first call of applied_keys."""

    def __init__(self, work: HostWork, defers_shared_keys: bool) -> None:
        """Prepare the passes. With ``defers_shared_keys``, step 4 is left to a later play with all hosts."""
        self._work = work
        self._run = work.run
        self._defers_shared_keys = defers_shared_keys
        self._has_begun = False
        #: The errands that renew CRLs; None until they are sent.
        self._crl_tickets: list[crls.Renewal] | None = None
        self._crl_failures: list[Failure] = []
        self._has_people = "keyops_people" in work.run.play.variables

    @property
    def _progress(self) -> Progress | None:
        return self._work.progress

    @property
    def has_deferred_keys(self) -> bool:
        """Whether a due key waits for the pass of its CA."""
        dependants = self._progress.dependants.values() if self._progress else ()
        return any(dependant["is_deferred"] for dependant in dependants)

    def run_first_pass(self) -> None:
        """Do what the first call has requested. Its errands wait until all hosts have finished their upkeep."""
        self._begin()
        with self.renewing_crls_if_down():
            self._finish_pass()  # 1

    def run_later_passes(self, ends_routine: bool) -> None:
        """Do all that follows the first pass. ``ends_routine`` is false if the caller has further steps."""
        self._await_crls(ends_routine)  # 2
        self._rotate_below_cas()  # 3
        self._crl_failures += self._renew_delivered_crls()
        if not self._defers_shared_keys:
            self._switch_shared_keys()  # 4

    def run_deferred_passes(self) -> None:
        """Do step 4 in the play after the batches."""
        self._crl_tickets = []
        self._switch_shared_keys()

    def list_failures(self) -> list[Failure]:
        """Return why CRLs were not renewed."""
        return [*self._crl_failures, *crls.list_failures(self._crl_tickets or ())]

    def _begin(self) -> None:
        if self._work.scope.keeps_up and not self._has_begun:
            self._run.begin_phase("rotation")
        self._has_begun = True

    @contextmanager
    def renewing_crls_if_down(self) -> Iterator[None]:
        """Return a context in which a host that does not answer still has its CAs asked."""
        try:
            yield
        except HostUnreachable:
            self._renew_crls_without_host()
            raise
        except Stopped as interruption:
            if interruption.failure.error_class == HostError.__name__:  # as an unreachable host in a batch is
                self._renew_crls_without_host()
            raise

    def _run_pass(self, previous: Previous) -> None:
        """Call applied_keys and do what it requests, until it needs nothing more for this pass."""
        self._work.call(previous)
        self._finish_pass()

    def _finish_pass(self) -> None:
        while self._progress:
            if self._crl_tickets is None and not self._has_unfinished_ca(self._progress):
                self._send_crl_errands()
            requests = self._progress.requests
            self._run.owes_notification = bool(requests.served)
            certification = self._certify(requests)
            self._run.owes_notification = False
            previous = Previous(
                progress=self._work.values["progress"],
                certify_problems=certification.list_causes(),
                certify_remedies={key: list(failure.remedies) for key, failure in certification.failures.items()},
                held=certification.held,
            )
            if requests.served:
                previous["notification"] = self._notify(requests)
            if not requests.resumes:
                return
            if not (requests.waiting or requests.served):
                self._run.wait_for_round()  # it may need the results of the other hosts
            self._work.call(previous)

    def _has_unfinished_ca(self, progress: Progress) -> bool:
        """Return whether this pass may still change one of the host's own CAs."""
        cas = [item.key for item in self._work.declared if item.usage == "certificate_signing"]
        return progress.requests.resumes and any(not progress.of(key).is_stopped for key in cas)

    def _certify(self, requests: Requests) -> Certification:
        """Obtain the requested certificates, and return the outcome."""
        issuer = self._work.options.get("issuer")
        certification = Certification(self._run, issuer, self._describe_records)
        certification.obtain(declared_csrs.describe(self._work.declared, requests.waiting))
        return certification

    def _describe_records(self, csrs: Sequence[WaitingCsr]) -> calls.ApplyOptions:
        # These two are options of key_certificate alone.
        rows: list[WaitingRow] = [{**csr.row, "renew": False, "replaces": None} for csr in csrs]
        certified = declarations.read([csr.item for csr in declared_csrs.describe(self._work.declared, rows)])
        return declared_csrs.describe_records(self._work.options, self._work.declared, certified)

    def _notify(self, requests: Requests) -> Notification:
        """Notify the requested services, and return what key_services has observed."""
        notification = self._work.services.notify(requests.served, requests.announced)
        if notification is None:
            self._work.stop(self._work.services.failure or Failure())
        return notification

    def _send_crl_errands(self) -> None:
        """Have the next wait also renew the CRLs, once every host has finished the first pass over its CAs."""
        self._run.stage = order.below_cas(1)
        self._crl_tickets = []
        if self._progress and not self._progress.crls:
            return
        default_issuer = self._work.options.get("issuer")
        try:
            declared_keys.require_valid(self._work.declared)
            issuers = crl_renewals.list_issuers(self._work.declared, default_issuer)
        except OptionError as error:
            self._crl_failures.append(Failure.of_error(error).add_context("the CRLs were not renewed"))
            return
        self._crl_tickets = crls.ask_issuers(self._run, issuers, self._progress.dependants if self._progress else {})

    def _may_have_delivered(self) -> bool:
        """Return whether this is a routine run on a station. One without items may get them only for a delivery."""
        is_station = self._has_people or bool(self._work.options.get("exports")) or not self._work.declared
        return is_station and not self._work.options.get("compromised")

    def _renew_delivered_crls(self) -> list[Failure]:
        if not self._may_have_delivered():
            return []
        return crls.renew_delivered(self._run, {}, self._has_people, bool(self._work.options.get("exports")))

    def _renew_crls_without_host(self) -> None:
        """Ask the CAs of a host that is down, since it may be their only member, and others still need their CRLs."""
        if self._work.options.get("compromised") or self._run.play.are_errors_fatal or not self._work.scope.renews:
            return
        self._begin()
        if self._crl_tickets is None:
            self._send_crl_errands()
        if self._crl_tickets:
            self._run.wait()
        for failure in [*crls.list_failures(self._crl_tickets or ()), *self._renew_delivered_crls()]:
            self._run.report(Message("crl-not-renewed-before-failure", failure.message, failure.remedy))

    def _await_crls(self, ends_routine: bool) -> None:
        """Wait for the CRL renewals that are still pending. A host without other work then usually needs no task."""
        if not self._crl_tickets:
            return
        has_shared_keys = self._progress and self._progress.needs_pass and not self._defers_shared_keys
        has_more_steps = has_shared_keys or self._may_have_delivered() or self._list_keys_below_cas()
        self._run.wait(is_final=ends_routine and not has_more_steps)

    def _list_keys_below_cas(self) -> list[str]:
        if not self._progress:
            return []
        return ca_dependants.list_waiting(self._progress.dependants, self._progress.ca_level)

    def _rotate_below_cas(self) -> None:
        while self._progress and self._progress.has_further_level():
            self._run.stage = order.below_cas(self._progress.ca_level + 1)
            self._run.wait()
            # Only now have the CAs above this level made their changes.
            if not self._run.remember(self._list_keys_below_cas):
                return
            self._run_pass({"progress": self._work.values["progress"], "starts_ca_pass": True})

    def _switch_shared_keys(self) -> None:
        for stage in (order.JOIN_SHARED_KEYS, order.SWITCH_SHARED_KEYS):
            if self._progress and self._progress.needs_pass:
                self._run.stage = stage
                self._run.wait()
                self._run_pass({"progress": self._work.values["progress"]})
