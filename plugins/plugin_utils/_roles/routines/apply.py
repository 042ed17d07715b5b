# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role apply: the routines provision and rotate as parts of one run (ADR 0050).

1. Check the call, and create the missing tokens. On request, recover the approved keys (own_recovery.py).
2. Plan the keys as a rotation does, and divide them between the two routines (_lifecycle/rotation/apply_plans.py).
3. Provision, but notify no service.
4. Rotate, once all hosts have been provisioned, and even after a failure in step 3. If the plan has found nothing to
   do, and step 3 has changed nothing, the plan's result is that of the first pass.
5. Write ``ca_file`` and ``crl_file``, and notify the services that the rotation has not notified.

No operator needs to watch: a key is replaced only by a rotation, and a vanished one only with ``lost: replace``
or after its ban.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypedDict, cast

from ....module_utils._base.errors import PolicyRefused
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ..._ansible import failures
from ..._ansible.failures import Failure
from ..._certificates import ca_lineages
from ..._lifecycle.declaration import declared_keys
from ..._lifecycle.rotation import apply_results, rotation_results
from ..errands import calls
from . import provision, role_calls, rotate, services
from .routine import Routine
from .run import Run, Stopped

if TYPE_CHECKING:
    from ..._lifecycle.rotation.apply_plans import ApplyPlan
    from ..._oversight.report.registered import ApplyResult, RotationResult

#: The values of ``regenerate`` with which provisioning may replace a key that is in use.
_REPLACING: Final = ("always", "partial_idempotence", "full_idempotence")


class Inputs(TypedDict):
    """The role's variables, before the modules validate them."""

    #: The options that both routines have, such as ``keys``. A template that is named twice is evaluated twice.
    options: dict[str, Any]
    provision: provision.Inputs
    rotate: rotate.Inputs
    recovers: bool


class Apply(Routine[Inputs]):
    """Make a host match its keys."""

    name = "apply"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._declared = declared_keys.read(inputs["options"]["keys"])
        self._has_trust_files = any(item.has_trust_files for item in self._declared)
        shared = {**inputs["options"], "keys": [_keep_key(item) for item in inputs["options"]["keys"]]}
        provision_options = cast(calls.ProvisionOptions, {**shared, **inputs["provision"]["options"]})
        rotate_options = cast(calls.RotateOptions, {**shared, **inputs["rotate"]["options"]})
        if not rotate_options["issuer"]:
            del rotate_options["issuer"]
        self._provision = provision.Provision(run, {**inputs["provision"], "options": provision_options})
        self._rotate = rotate.Rotate(run, {**inputs["rotate"], "options": rotate_options})
        self._is_rotating = False
        #: The IDs of the keys that this call has recovered, by the option ``key`` of their items.
        self._restored: dict[str, str] = {}
        #: The keys that still wait for their recovery, and that neither routine may touch.
        self._withheld: list[str] = []
        #: The result of a rotation that could not continue.
        self._stopped_rotation: RotationResult | None = None

    def proceed(self) -> None:
        options = self.inputs["options"]
        self._rotate.check_times()
        role_calls.check_for_apply(self.run, self._declared, options["disks"], options["issuer"])  # 1
        self._report_ignored_regenerate()
        self._provision.create_tokens()
        if self.inputs["recovers"]:
            self._recover()
        plan = self._rotate.plan(self._withheld)  # 2
        has_changed = self._provide(plan)  # 3
        if plan["has_work"] and not self.run.play.check_mode:
            self._update_trust()  # the rotation's reload must find these files
        self.run.begin_phase("rotation")
        try:
            self._run_rotation(plan, reuses_plan=plan["is_idle"] and not has_changed)  # 4
        except Stopped as interruption:
            self._stopped_rotation = cast("RotationResult", interruption.result)
        self._serve()  # 5

    def build_result(self) -> ApplyResult:
        result: ApplyResult = {**self._provision.build_result(), "changed": self.run.has_changed}
        if self._restored:
            result["_recovered"] = self._restored
        if not self._is_rotating:
            return result
        rotation = self._stopped_rotation or self._rotate.build_result()
        result["_rotation"] = rotation
        issuer = self.inputs["options"]["issuer"]
        result["by_key"] = apply_results.add_rotation(result["by_key"], rotation, self._declared, issuer)
        result["by_key"] = apply_results.add_recovered(result["by_key"], self._restored, self._declared, issuer)
        result["services"]["is_down"] |= self._rotate.services.is_down
        failed = [part for part in (result, rotation) if part.get("fails_later") or part.get("failed")]
        return {**result, **failures.defer([Failure.read(part) for part in failed])}

    def _report_ignored_regenerate(self) -> None:
        for item in self._declared:
            value = item.written.get("regenerate")
            if value in _REPLACING:
                key = escape_controls(item.key.partition("?")[0])
                cause = f"{key}: apply ignores regenerate: {value}, and replaces a key only when it is due"
                self.run.report(Message("regenerate-ignored-by-apply", cause, place=key))

    def _recover(self) -> None:
        # Not at the top: few runs recover a key, and its code is slow to load.
        from . import own_recovery

        options = self.inputs["options"]
        selected = own_recovery.select(self._declared, self.inputs["rotate"]["options"]["only"])
        recovery = own_recovery.complete(self.run, selected, options["issuer"], options["recovery_groups"])
        self._restored = recovery.restored
        self._withheld = sorted(recovery.withheld)
        for failure in recovery.failures:
            self._provision.note_failure(failure)

    def _list_recovered(self) -> list[str]:
        """Return the keys that are back, and that their services must load. Check mode has none."""
        return [key for key in self._restored if key not in self._withheld]

    def _provide(self, plan: ApplyPlan) -> bool:
        """Provision what the plan allows, and return whether that has changed anything."""
        if {item.key for item in self._declared}.issubset(plan["left_out"]) and not self.inputs["options"]["disks"]:
            return False  # the host may be switched off
        had_changed = self.run.has_changed
        self.run.has_changed = False
        try:
            self._provision.require_archives()
            self._provision.provide(
                {"left_out": plan["left_out"], "permissions_only": plan["permissions_only"]}, plan["first"]
            )
            if self.run.play.check_mode:
                self._announce_new_cas(plan)
        except PolicyRefused as error:
            self._provision.note_failure(Failure.of_error(error))
        except Stopped as interruption:
            self._provision.note_failure(interruption.failure)
        finally:
            has_changed = self.run.has_changed
            self.run.has_changed |= had_changed
        return has_changed

    def _announce_new_cas(self, plan: ApplyPlan) -> None:
        """Note in check mode the CAs that a real run would have created, so that their CRLs are not missed."""
        cas = {item.key for item in self._declared if item.usage == "certificate_signing" and item.key in plan["first"]}
        for row in self._provision.values.get("certified", {}).get("results", []):
            if row["key"] in cas and row["changed"]:
                for host in (self.run.play.host, ""):  # an issuer without a host names a CA on the controller
                    ca_lineages.announce_overdue_renewal(ca_lineages.name_ca(host, row["certificate"]))

    def _run_rotation(self, plan: ApplyPlan, reuses_plan: bool) -> None:
        are_services_outdated = bool(self._provision.values.get("services_outdated") or self._list_recovered())
        if not reuses_plan:
            self.run.wait()
            self._is_rotating = True
            notifies_outdated = plan["has_work"] or not are_services_outdated
            self._rotate.begin({"skipped": self._list_unfinished(plan), "notifies_outdated": notifies_outdated})
        self._is_rotating = True
        self._rotate.finish(ends_routine=not (are_services_outdated or self._has_trust_files))

    def _list_unfinished(self, plan: ApplyPlan) -> list[str]:
        """Return the keys and disks that the rotation would report as missing, or would fail for a second time."""
        values = self._provision.values
        is_predicted = self.run.play.check_mode
        keys = plan["first"] if is_predicted else apply_results.list_unfinished(values, plan["first"])
        disks = [row["key"] for row in values.get("disks", ()) if row["error"] or (is_predicted and row["changed"])]
        return [*keys, *disks, *self._withheld]

    def _update_trust(self, predicted_keys: list[str] | None = None) -> services.TrustUpdate:
        if not self._has_trust_files:
            return services.TrustUpdate()
        return self._provision.services.update_trust(provision.Provision.name, predicted_keys or ())

    def _serve(self) -> None:
        values = self._provision.values
        rotation = self._stopped_rotation or self._rotate.build_result()
        trust = self._update_trust(rotation_results.list_replaced(rotation.get("outcomes", {})))
        if values.get("services_outdated") or trust.served or self._list_recovered():
            changed_keys = [*values.get("changed_keys", ()), *trust.changed_keys, *self._list_recovered()]
            notified = self._rotate.services.notified.difference(trust.changed_keys)
            self._provision.services.notify(None, changed_keys, records_loaded=True, excluded=notified)


def _keep_key(item: dict[str, Any]) -> dict[str, Any]:
    """Return an item with which provisioning replaces no key."""
    return {**item, "regenerate": "fail"} if item.get("regenerate") in _REPLACING else item
