# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Bring a host's services up to date: ``ca_file`` and ``crl_file``, copies of certificates, reloads and restarts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from ....module_utils._base.errors import StateError, VaultError
from ..._ansible.ca_inventory import InventoryCa
from ..._ansible.failures import Failure
from ..._ansible.module_calls import CallResult
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import declared_keys, mistaken_items, module_items
from ..._lifecycle.operations import passphrase_changes
from ..._lifecycle.provisioning import service_outcomes
from ..._tasks import key_services
from ..errands import calls, kinds, order
from ..errands.errand import Answer
from .run import Run

if TYPE_CHECKING:
    from ....module_utils._protocol.common import MessageRow
    from ..._lifecycle.provisioning.service_outcomes import Action, Notification
    from ..._lifecycle.trust.members import PlannedVisit
    from ..._oversight.report.registered import ServicesReport


@dataclass(frozen=True)
class Settings:
    """How a role notifies services.

    Attributes:
        has_tasks: Whether the user has set ``keyops_rotation_notify``.
        duty: The login with which the vault learns what the services have loaded.
    """

    issuer: object
    has_tasks: bool
    settling_time: object = None
    duty: str = "archiver"


@dataclass(frozen=True)
class TrustUpdate:
    """The outcome for ``ca_file`` and ``crl_file``.

    Attributes:
        written: The files that have changed.
        changed_keys: The keys of their items.
        served: The keys whose services must be notified.
    """

    written: Sequence[str] = ()
    changed_keys: Sequence[str] = ()
    served: Sequence[str] = ()
    failure: Failure | None = None


class Services:
    """The services of one host.

    Attributes:
        has_handler: Whether the play has a handler for changed keys. It runs whenever notify tasks would.
        is_down: Whether a service has not come back, which stops later batches.
        failure: That of the last notification.
        outage: The vault's part in that failure.
        cleared: What may be restored if the vault fails.
    """

    def __init__(self, run: Run, declared: Sequence[Declaration], settings: Settings) -> None:
        self.has_handler = False
        self.is_down = False
        self.outage: Failure | None = None
        self.cleared: dict[str, list[str]] = {}
        self._run = run
        self._declared = declared
        self._settings = settings
        self.failure: Failure | None = None
        self._notification: Notification | None = None
        self._trust = TrustUpdate()
        self._written: list[str] = []
        self._unchecked: dict[str, list[Action]] = {}
        self._loaded: list[str] = []
        self._doubts: dict[str, MessageRow] = {}
        self._slow: set[str] = set()

    def notify(
        self,
        keys: Sequence[str] | None,
        changed_keys: Sequence[str],
        records_loaded: bool = False,
    ) -> Notification | None:
        """Notify and verify the services, and return what was observed; None without services, or if the host fails.

        Args:
            keys: The keys whose services are meant. If None, all keys that have services.
            changed_keys: The keys whose change the host's files may not show.
            records_loaded: Whether the first call needs the vault too. Otherwise its outage delays no reload.
        """
        run = self._run
        settings = self._settings
        items = self._select_items(keys)
        if not items:
            return None
        options = calls.ServiceOptions(keys=items, manage_services=True)
        if settings.settling_time is not None:
            options["settling_time"] = settings.settling_time

        first_duty = settings.duty if records_loaded else None
        first_options: calls.ServiceOptions = {**options, "changed_keys": changed_keys}
        result = run.call(calls.NOTIFY, first_options, first_duty)
        first_round = result.values
        outage = None
        # A key that its services reject is restored once, so this repeats at most once.
        while result.is_complete and result.values["notification"]["pending"]:
            cause = self._run_user_tasks(result.values["switched"])
            options["observed"] = {**result.values["observed"], "failure": cause}
            result = run.call(calls.NOTIFY, options, settings.duty)
            if result.failure and result.failure.is_any_of(VaultError):  # the failed service may be its proxy
                outage = result.failure
                options["observed"] = {**options["observed"], "cleared": self.cleared}
                result = run.call(calls.NOTIFY, options)
        self.outage = outage
        self.failure = Failure.join([part for part in (result.failure, outage) if part]) if outage else result.failure
        self._notification = result.values["notification"] if result.is_complete else None
        if self._notification:
            self._note_outcomes(first_round, self._notification)
            self._slow.update(self._notification["slow"])
        if self._notification and self._notification["down"]:
            self.is_down = True
        return self._notification

    def update_trust(self, caller: str, predicted_keys: Sequence[str] = ()) -> TrustUpdate:
        """Write ``ca_file`` and ``crl_file`` when no CA changes any more, and return the outcome.

        The arguments are those of a ``Membership``.
        """
        # Not at the top: most hosts have neither file.
        from ..._lifecycle.trust import members

        run = self._run
        items = self._separate(self._list_declared(), True).converted
        membership = members.Membership(run.play, caller, name_trust_scope(run, caller), predicted_keys)

        def call(step: members.TrustStep) -> CallResult[members.TrustValues]:
            entry = partial(key_services.run_as_member, membership, step)
            return run.call(calls.UPDATE_TRUST, calls.KeysOptions(keys=items), "archiver", entry=entry)

        plan = call(members.Member.plan)
        if plan.failure or not plan.values["is_member"]:
            self._trust = TrustUpdate(failure=plan.failure)
            return self._trust
        reported = self._read_cas(plan.values["visits"])
        result = call(partial(members.Member.update, reported=reported))
        values = result.values
        written = []
        for row in values.get("results") or ():
            written += row["written"]
        self._written += written
        self._trust = TrustUpdate(written, values.get("changed_keys", ()), values.get("served", ()), result.failure)
        return self._trust

    def find_mistakes(self, only_for_trust: bool) -> Failure | None:
        """Return the failure for the items that are left out; if asked, only for those with trust files."""
        declared = [item for item in self._declared if item.has_trust_files or not only_for_trust]
        errors = self._separate(declared, self._settings.has_tasks).errors
        return Failure.of_keys(errors) if errors else None

    def list_failures(self) -> list[Failure]:
        """Return the failures of the trust files and of the last notification."""
        return [failure for failure in (self._trust.failure, self.failure) if failure]

    def describe(self) -> ServicesReport:
        """Return the member ``services`` of a routine's result, for the summary and for later batches."""
        notification = self._notification
        report: ServicesReport = {
            "is_down": self.is_down,
            "errors": notification["errors"] if notification else {},
            "not_notified": notification["not_notified"] if notification else {},
            "trust_files": list(self._written),
        }
        if self._unchecked:
            report["_unchecked"] = self._unchecked
        if self._loaded:
            report["_loaded"] = self._loaded
        if self._doubts:
            report["_doubts"] = self._doubts
        if self._slow:
            report["_slow"] = sorted(self._slow)
        return report

    def _note_outcomes(self, first_round: calls.ServiceValues, notification: Notification) -> None:
        """Record the successful reloads and restarts, and those whose effect is unchecked or in doubt."""
        self._doubts.update(notification["doubts"])
        confirmed = set(notification["confirmed"]).difference(notification["seen"])
        unchecked = {item.key for item in self._declared if item.key in confirmed and item.is_unchecked}
        taken = [*first_round.get("actions", ()), *first_round["notification"]["succeeded_earlier"]]
        for row in first_round["notification"]["pending"]:
            names = service_outcomes.list_services([row])
            actions = [action for action in taken if action["name"] in names]
            if actions and row["key"] in notification["confirmed"] and not row["only_check"]:
                self._loaded.append(row["key"])
            if row["key"] in unchecked and actions:
                self._unchecked[row["key"]] = actions
            else:  # a rotation may notify the services of a key again
                self._unchecked.pop(row["key"], None)

    def _read_cas(self, visits: Sequence[PlannedVisit]) -> dict[str, Mapping[str, Any]]:
        """Wait until no CA changes any more, and return their reports by name."""
        tickets = {}
        for visit in visits:
            ca = InventoryCa(**visit["ca"])
            label = f"read {ca.certificate}"
            errand = kinds.ReadTrust(
                host=ca.host, label=label, batch=visit["topic"], ca=visit["ca"], renews=visit["renews"]
            )
            tickets[ca.name] = self._run.send(errand)
        self._run.stage = order.TRUST
        self._run.wait()
        return {name: _read_report(ticket.answer) for name, ticket in tickets.items()}

    def _list_declared(self) -> Sequence[Declaration]:
        return passphrase_changes.with_current_passphrases(self._run.play.host, self._declared)

    def _select_items(self, keys: Sequence[str] | None) -> list[declared_keys.ModuleItem]:
        settings = self._settings
        if keys is None:
            return self._separate(self._list_declared(), settings.has_tasks or self.has_handler).converted
        wanted = set(keys)
        selected = [item for item in self._list_declared() if item.key in wanted]
        return self._separate(selected, True).converted

    def _separate(
        self, declared: Sequence[Declaration], notifies: bool
    ) -> mistaken_items.Separated[list[declared_keys.ModuleItem]]:
        def convert(some: Sequence[Declaration]) -> list[declared_keys.ModuleItem]:
            items = declared_keys.select(some, "key_services", self._settings.issuer, notifies)
            module_items.check("key_services", items)
            return items

        return mistaken_items.separate(declared, convert, self._settings.issuer)

    def _run_user_tasks(self, switched: Sequence[Mapping[str, Any]]) -> str | None:
        """Run the user's notify tasks and handlers, if there are any. Return why they have failed, or None."""
        if not (switched and (self._settings.has_tasks or self.has_handler)):
            return None
        ticket = self._run.send(kinds.Notify(switched=switched, runs_handlers=self.has_handler))
        self._run.owes_notification = True
        self._run.wait()
        self._run.owes_notification = False
        return ticket.answer.failure.message if ticket.answer.failure else None


def name_trust_scope(run: Run, caller: str) -> str:
    """Return the ``scope`` of a ``Membership``."""
    return f"{run.scope} {caller}"


def _read_report(answer: Answer[Mapping[str, Any]]) -> Mapping[str, Any]:
    """Return the fields of a ``CaReport``, also for a CA that could not be asked."""
    if answer.failure is None:
        return answer.reply or {}
    return {"problem": {**answer.failure.build_row(), "class": StateError.__name__}}
