# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The routine of the roles apply, provision and rotate, which differ in the actions that they allow (actions.py).

1. Check the call, and create the missing tokens. On request, recover the approved keys (own_recovery.py).
2. Call applied_keys. It observes the host, plans each key, does the upkeep, and usually begins the renewals too.
3. Obtain the certificates of the upkeep that need errands (first_orders.py).
4. If the renewals had to wait for all hosts' upkeep, write ``ca_file`` and ``crl_file``, and call applied_keys again.
5. Run the errands of the renewals (renewals.py).
6. Write ``ca_file`` and ``crl_file``, and notify the services that the renewals have not notified.
7. Publish and check the issuers' CRLs (published_crls.py). One host does that for all that have the same issuer.

A key's problem stops none of these steps for the other keys.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from functools import cached_property
from typing import TYPE_CHECKING, Any, cast

from ....module_utils._base.errors import OptionError
from ....module_utils._base.messages import Message
from ..._ansible import failures
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from ..._certificates import ca_lineages, due_dates, issuers
from ..._certificates.published_crls import publications
from ..._items import typed_times
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.rotation import key_results, rotation_results
from ..errands import calls, order
from . import published_crls, role_calls, services
from .apply_inputs import Inputs
from .first_orders import FirstOrders
from .host_work import HostWork
from .renewals import Renewals
from .routine import Routine
from .run import Run, Stopped

if TYPE_CHECKING:
    from ..._oversight.report.registered import ApplyResult, TokenValues

#: The name under which the routine reads and writes ``ca_file`` and ``crl_file``.
_TRUST_CALLER = "provision"
#: The members of a batch's result that the switch of shared keys leaves as they are.
_UPKEEP_MEMBERS = ("tokens", "uncertified", "failures", "_losses")


class Apply(Routine[Inputs]):
    """Make a host match its keys. The routine's name is that of its scope."""

    name = "apply"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._work = HostWork(run, {**inputs["options"], "scope": self.name})
        self._orders = FirstOrders(self._work)
        self._renewals = Renewals(self._work, inputs.get("defers_shared_keys", False))
        self._has_trust_files = any(item.has_trust_files for item in self._work.declared)
        # In an incident, the search of the host reports it.
        self._unreadable = None if inputs["options"].get("compromised") else role_calls.find_unreadable_lists(run)
        self._tokens: TokenValues | None = None
        #: The IDs of the keys that this call has recovered, by the option ``key`` of their items.
        self._restored: dict[str, str] = {}
        #: The keys that still wait for their recovery, and that no step may touch.
        self._withheld: list[str] = []
        self._has_served = False
        self._claims = published_crls.Claims(run)
        self._service_failures: list[Failure] = []
        #: After the batches, the host's result of its batch.
        self._earlier: Mapping[str, Any] = {}

    def proceed(self) -> None:
        work = self._work
        work.services.has_handler = self.run.has_listener()
        work.options["handlers"] = work.services.has_handler
        if "earlier_result" in self.inputs:
            self._continue_after_batches()
            return
        _check_times(work.options)  # 1
        self._check_call()
        self._create_tokens()
        if self.inputs.get("recovers"):
            self._recover()
        # The vault may know keys that the inventory lacks.
        checks_vault = work.scope.renews and "keyops_vault" in self.run.play.variables
        if work.options["keys"] == [] and work.options["disks"] == [] and not checks_vault:
            return

        try:
            self._match_keys()
        except HostUnreachable, Stopped:
            if not self.run.play.are_errors_fatal:  # its CAs may still have signed CRLs that other hosts need
                self._publish_crls()
            raise
        self._publish_crls()  # 7

    def _match_keys(self) -> None:
        work = self._work
        try:
            self._execute_plans()
        except Stopped as interruption:
            if not (work.scope.keeps_up and (self.run.has_changed or self._tokens or work.losses)):
                raise
            work.note_failure(interruption.failure)  # the services must still get what has changed
        self._serve()  # 6

    def build_result(self) -> ApplyResult:
        work = self._work
        found = [*work.failures, self._orders.build_failure(), *self._service_failures, *work.losses, work.failure]
        result: ApplyResult = {
            **work.values,
            "changed": self.run.has_changed,  # the result covers all tasks of the role
            "services": work.services.describe(),
            **failures.defer([*found, *self._renewals.list_failures(), self._unreadable]),
        }
        if work.scope.keeps_up:
            result["by_key"] = key_results.describe(work.values, self._restored, work.declared, self._issuer)
            result["tokens"] = self._tokens
            result["uncertified"] = self._orders.uncertified
            result["failures"] = [failure.dump() for failure in work.failures]
            result["_losses"] = [failure.dump() for failure in work.losses]
        if "expires" in result:
            result["expires"] = self._list_expiry_times()
        if self._restored:
            result["_recovered"] = self._restored
        if self._unreadable:
            result["_unreadable_lists"] = self._unreadable.dump()
        of_batch = {name: self._earlier[name] for name in _UPKEEP_MEMBERS if name in self._earlier}
        return cast("ApplyResult", {**result, **of_batch})

    def has_closing_tasks(self, result: Mapping[str, object]) -> bool:
        """Return whether the host must fail, or may have cards to update."""
        has_cards = bool(self._work.options.get("exports") and result.get("switched"))
        return has_cards or "fails_later" in result

    def _list_expiry_times(self) -> dict[str, str | None]:
        """Return the observed expiry times, and those of the upkeep's orders unless a renewal has followed them."""
        values = self._work.values
        ordered = {key: time for key, time in self._orders.expiry_times.items() if key not in values["outcomes"]}
        return {**values["expires"], **ordered}

    @property
    def _issuer(self) -> object:
        return self._work.options.get("issuer")

    @cached_property
    def _publications(self) -> list[publications.Publication]:
        """The publications of the items' issuers and, on a station, of those that certify what it delivers."""
        found: list[object] = []
        for item in self._work.declared:
            with contextlib.suppress(OptionError):  # applied_keys fails that key
                found.append(issuers.get_issuer(item, self._issuer))
        if "keyops_people" in self.run.play.variables or self._work.options.get("exports"):
            found += [self._issuer, *published_crls.list_issuers_of_people(self.run)]
        return publications.list_distinct(found)

    def _publish_crls(self) -> None:
        """Do step 7. In an incident, the check follows the revocations."""
        is_incident = bool(self._work.options.get("compromised"))
        published_crls.maintain(self.run, self._claims.claim(self._publications), checks=not is_incident)

    def _check_call(self) -> None:
        options = self._work.options
        role_calls.check_for_apply(self.run, declared_keys.read(options["keys"]), options["disks"], self._issuer)

    def _execute_plans(self) -> None:
        work = self._work
        work.options["skipped"] = self._withheld
        if self._has_trust_files and work.scope.keeps_up:
            work.options["trust_scope"] = services.name_trust_scope(self.run, _TRUST_CALLER)
        with self._renewals.renewing_crls_if_down():
            work.call({})  # 2
        self._orders.complete()  # 3
        if not work.scope.renews:
            return

        if self._needs_second_look():
            self._look_again()  # 4
        self._renewals.run_first_pass()  # 5
        # A host that has nothing left to do can wait for its CAs' CRLs without a further task.
        can_serve_now = not (self._has_trust_files or self._renewals.has_deferred_keys or self._awaits_ca_change())
        if can_serve_now:
            self._serve()
        publishes = bool(self._claims.claim(self._publications))
        self._renewals.run_later_passes(ends_routine=(can_serve_now or not work.scope.keeps_up) and not publishes)

    def _awaits_ca_change(self) -> bool:
        return self._work.scope.keeps_up and self.run.remember(ca_lineages.is_change_coming)

    def _needs_second_look(self) -> bool:
        """Return whether the renewals have not begun, or lack new certificates whose CA may yet change."""
        if self._work.values.get("_needs_second_look"):
            return True
        return self._orders.has_certified and self._awaits_ca_change()

    def _look_again(self) -> None:
        work = self._work
        if work.values.get("_has_due_keys") and not self.run.play.check_mode:
            self._update_trust(is_last=False)  # a renewal's reload must find these files
        self.run.stage = order.SECOND_LOOK
        self.run.wait()
        work.options["is_second_look"] = True
        work.options["skipped"] = [*self._withheld, *self._orders.list_unfinished()]
        with self._renewals.renewing_crls_if_down():
            work.call({})

    def _continue_after_batches(self) -> None:
        work = self._work
        earlier = self.run.remember(lambda: self.inputs["earlier_result"])
        self._earlier = earlier
        self._restored = earlier.get("_recovered", {})
        work.accept(calls.APPLY.read(earlier).values)
        work.failure = Failure.read(earlier) if earlier.get("error_class") else None
        self.run.has_changed = earlier["changed"]
        self._renewals.run_deferred_passes()

    def _create_tokens(self) -> None:
        """Initialize the declared tokens that are missing."""
        tokens = self.inputs.get("tokens", [])
        if tokens == []:
            return
        if self._unreadable and any(map(_may_erase, tokens)):
            cause = "keyops_tokens is skipped, because destroy_objects may erase unknown keys"
            self.run.report(Message("tokens-skipped", cause))
            return
        declared = declared_keys.read(self._work.options["keys"])
        items = declared_keys.select(declared, "private_key_info", None, False)
        options = calls.TokenOptions(tokens=tokens, protected_keys=[item["key"] for item in items])
        result = self.run.call(calls.CREATE_TOKENS, options, duty="archiver")
        if not result.is_complete:
            raise Stopped(result.raw)
        self._tokens = result.values
        self._work.note_failure(result.failure)

    def _recover(self) -> None:
        # Not at the top: few runs recover a key, and its code is slow to load.
        from . import own_recovery

        work = self._work
        selected = own_recovery.select(work.declared, work.options["only"])
        recovery = own_recovery.complete(self.run, selected, self._issuer, work.options["recovery_groups"])
        self._restored = recovery.restored
        self._withheld = sorted(recovery.withheld)
        work.failures += recovery.failures

    def _update_trust(self, predicted_keys: list[str] | None = None, is_last: bool = True) -> services.TrustUpdate:
        if not self._has_trust_files:
            return services.TrustUpdate()
        return self._work.services.update_trust(_TRUST_CALLER, predicted_keys or (), is_last)

    def _serve(self) -> None:
        """Do step 6, once. Without upkeep, the renewals notify all services, and the role writes those files."""
        work = self._work
        if self._has_served or not work.scope.keeps_up:
            return
        self._has_served = True
        trust = self._update_trust(rotation_results.list_replaced(work.values.get("outcomes", {})))
        if trust.failure:
            self._service_failures.append(trust.failure)

        if not (work.values.get("services_outdated") or trust.served):
            return
        changed_keys = [*work.values.get("changed_keys", ()), *trust.changed_keys]
        notified = work.services.notified.difference(trust.changed_keys)
        of_renewals = work.services.failure
        work.services.notify(None, changed_keys, records_loaded=True, excluded=notified)
        if work.services.failure and work.services.failure is not of_renewals:
            self._service_failures.append(work.services.failure)


class _SeparateRole(Apply):
    """A role that a play may call together with the other one, for the same items."""

    def _check_call(self) -> None:
        role_calls.check(self.run, self._work.declared, self._work.options["disks"])


class Provision(_SeparateRole):
    """Give a host the keys and certificates that it declares, and renew nothing."""

    name = "provision"


class Rotate(_SeparateRole):
    """Replace the keys and certificates of a host that are due, and do no upkeep."""

    name = "rotate"

    def has_closing_tasks(self, result: Mapping[str, object]) -> bool:
        """Return True also if the role has to write ``ca_file`` and ``crl_file``."""
        return ("has_trust_files" in result and not self._earlier) or super().has_closing_tasks(result)


def _may_erase(token: object) -> bool:
    return isinstance(token, Mapping) and bool(token.get("destroy_objects"))


def _check_times(options: calls.ApplyOptions) -> None:
    """Refuse a wrong time under its variable's name. The module would name its own option."""
    if before := options.get("before"):
        variable = "keyops_rotate_before"
        due_dates.read_before(typed_times.read_timestamp(str(before), variable), variable)
    if before := options.get("renew_before"):
        variable = "keyops_renew_before"
        if typed_times.resembles_period(str(before)):
            raise OptionError(
                f"{variable}: it takes a time, not a period. To renew certificates that long before they expire, "
                "set keyops_rotate_ahead instead. If the variable is your own, use a prefix other than keyops_"
            )
        due_dates.read_before(typed_times.read_timestamp(str(before), variable), variable, due_dates.RENEWAL)
