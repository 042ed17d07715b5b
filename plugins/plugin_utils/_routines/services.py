# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Bring a host's services up to date: ``ca_file`` and ``crl_file``, copies of certificates, reloads and restarts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from ...module_utils._errors import StateError
from ...module_utils._protocol.common import TaskResult
from .._declaration import declared_keys
from .._errands import kinds, order, problems
from .._errands.errand import Answer
from .._errands.problems import Problem
from .._items.declarations import Declaration
from .._tasks import key_services
from .run import Run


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


class Services:
    """The services of one host.

    Attributes:
        is_down: Whether a service has not come back, which stops later batches.
    """

    def __init__(self, run: Run, declared: Sequence[Declaration], settings: Settings) -> None:
        self.is_down = False
        self._run = run
        self._declared = declared
        self._settings = settings
        self._notified: TaskResult = {}
        self._trust: TaskResult = {}

    def notify(
        self,
        keys: Sequence[str] | None,
        changed_keys: Sequence[str],
        runs_handlers: bool = False,
        records_loaded: bool = False,
    ) -> TaskResult:
        """Notify and verify the services, and return the last result of key_services; nothing if no key has any.

        Args:
            keys: The keys whose services are meant. If None, all keys that have services.
            changed_keys: The keys whose change the host's files may not show.
            records_loaded: Whether the first call needs the vault too. Otherwise its outage delays no reload.
        """
        run = self._run
        settings = self._settings
        options: dict[str, Any] = {"keys": self._select_items(keys), "manage_services": True}
        if not options["keys"]:
            return {}
        if settings.settling_time is not None:
            options["settling_time"] = settings.settling_time

        first_duty = settings.duty if records_loaded else None
        result = run.call("key_services", {**options, "changed_keys": changed_keys}, first_duty, common=["state_dir"])
        # A key that its services reject is restored once, so this repeats at most once.
        while "notification" in result and result["notification"]["pending"]:
            failure = self._run_user_tasks(result["switched"], runs_handlers)
            observed = {**result["observed"], "failure": failure}
            result = run.call("key_services", {**options, "observed": observed}, settings.duty, common=["state_dir"])
        self._notified = result
        self.is_down |= bool(result.get("notification", {}).get("down"))
        return result

    def update_trust(self, caller: str, predicted_keys: Sequence[str] = ()) -> TaskResult:
        """Write ``ca_file`` and ``crl_file`` when no CA changes any more, and return the result of ``Member.update``.

        The arguments are those of a ``Membership``.
        """
        # Not at the top: most hosts have neither file.
        from .._trust import members

        run = self._run
        items = declared_keys.select(self._declared, "key_services", self._settings.issuer, True, run.warn)
        membership = members.Membership(run.play, caller, f"{run.scope} {caller}", predicted_keys)

        def call(step: members.TrustStep) -> TaskResult:
            entry = partial(key_services.run_as_member, membership, step)
            return run.call("key_services", {"keys": items}, "archiver", common=["state_dir"], entry=entry)

        self._trust = call(members.Member.plan)
        if "visits" not in self._trust:  # it has failed, or the host is out of service
            return self._trust
        tickets = {}
        for visit in self._trust["visits"]:
            ca = visit["ca"]
            label = f"read {ca['options']['certificate']}"
            errand = kinds.ReadTrust(host=ca["host"], label=label, batch=visit["topic"], ca=ca, renews=visit["renews"])
            tickets[ca["name"]] = run.send(errand)
        run.stage = order.TRUST
        run.wait()
        reported = {name: _read_report(ticket.answer) for name, ticket in tickets.items()}
        self._trust = call(partial(members.Member.update, reported=reported))
        return self._trust

    def list_problems(self) -> list[Problem]:
        """Return the problems of the trust files and of the last notification."""
        return [problems.read(result) for result in (self._trust, self._notified) if result.get("failed")]

    def describe(self) -> dict[str, Any]:
        """Return the member ``services`` of a routine's result, for the summary and for later batches."""
        notification = self._notified.get("notification", {})
        written = []
        for row in self._trust.get("results") or ():
            written += row["written"]
        return {
            "is_down": self.is_down,
            "errors": notification.get("errors", {}),
            "not_notified": notification.get("not_notified", {}),
            "trust_files": written,
        }

    def _select_items(self, keys: Sequence[str] | None) -> list[declared_keys.ModuleItem]:
        settings = self._settings
        if keys is None:
            return declared_keys.select(
                self._declared, "key_services", settings.issuer, settings.has_tasks, self._run.warn
            )
        wanted = set(keys)
        selected = [item for item in self._declared if item.key in wanted]
        return declared_keys.select(selected, "key_services", settings.issuer, True, self._run.warn)

    def _run_user_tasks(self, switched: Sequence[Mapping[str, Any]], runs_handlers: bool) -> str | None:
        """Run the user's notify tasks and handlers, if there are any. Return why they have failed, or None."""
        if not (runs_handlers or (self._settings.has_tasks and switched)):
            return None
        ticket = self._run.send(kinds.Notify(switched=switched, runs_handlers=runs_handlers))
        self._run.owes_notification = True
        self._run.wait()
        self._run.owes_notification = False
        return ticket.answer.problem["msg"] if ticket.answer.problem else None


def _read_report(answer: Answer[Mapping[str, Any]]) -> Mapping[str, Any]:
    """Return the fields of a ``CaReport``, also for a CA that could not be asked."""
    if answer.problem is None:
        return answer.reply or {}
    error = {"class": StateError.__name__, "message": answer.problem["msg"]}
    return {"problem": error, "remedies": answer.problem["remedies"]}
