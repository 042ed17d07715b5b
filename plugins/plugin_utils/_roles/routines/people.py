# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role people: call _people_keys, and again after the certificates, revocations and recoveries that it needs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, TypedDict, cast

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import OptionError
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol._people_keys import OpenRevocations
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.issuer_types import RevocationRow
from ..._ansible import declared_cas
from ..._ansible.failures import Failure
from ..._ansible.module_calls import CallResult
from ..._ansible.variable_scope import VariableScope
from ..._certificates import present_cas, revocation_offers
from ..._certificates.published_crls import publications
from ..._certificates.revocation_offers import Offer
from ..._state.ledger.person import CESSATION
from ..errands import calls
from . import crls, history_recovery, people_roots, published_crls, revoke
from .certification import Certification, WaitingCsr
from .routine import Routine
from .run import Run, require_success

if TYPE_CHECKING:
    from ..._oversight.report.registered import PeopleResult
    from ..._tasks._people_keys import PeopleValues, Requests, WaitingKey

#: By option, the variables that only deliveries need, and that often read files.
_DELIVERY_VARIABLES = {
    "recovery_groups": "keyops_recovery_groups",
    "passwords_to": "keyops_people_passwords_to",
    "domains": "keyops_people_domains",
    "profile": "keyops_people_profile",
    "page_text": "keyops_people_page_text",
}
#: These count as not set if they use an undefined value. The role's task sees to that for those that it evaluates.
_OPTIONAL_VARIABLES = (
    "keyops_people_passwords_to",
    "keyops_people_dir",
    "keyops_people_departures",
    "keyops_people_confirm",
    "keyops_people_resend",
    "keyops_people_new_device",
    "keyops_people_add_device",
    "keyops_people_lost_device",
)


class Inputs(TypedDict):
    """The role's variables, before the module validates them."""

    options: calls.PeopleOptions


class People(Routine[Inputs]):
    """Make the keys of people match their list."""

    name = "people"
    #: The latest result of _people_keys. The routine never waits before it has one.
    _result: CallResult[PeopleValues]

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._options: calls.PeopleOptions = {**inputs["options"], "trusted_roots": people_roots.evaluate(run)}
        self._delivery_options = _evaluate_delivery_options(run)
        self._crl_failures: Sequence[Failure] = ()
        self._request_ids: list[str] = []
        #: The remedies for the histories that still wait for approvals.
        self._awaited: list[Remedy] = []

    def proceed(self) -> None:
        self._call({})
        self._report_unserved_orders()
        if self._requests["needs_roots"]:
            self._options["trusted_roots"] = people_roots.read_declared(self.run, self._options["trusted_roots"])
            self._call_again({})
        self._ask_cas()
        self._crl_failures = crls.renew_for_people(self.run, self._entries, self._options["issuer"])
        if self.run.remember(self._has_changed_ca) or self._lacks_vouched_certificate():
            self._call_again({})
            self._ask_cas()
        if self._result.values["needed_requests"]:
            history_recovery.withdraw_letters(self.run, self._result.values["needed_requests"])
        if self._requests["to_recover"]:
            histories = history_recovery.request_or_recover(self.run, self._requests["to_recover"])
            self._request_ids = [history["request_id"] for history in histories if history["request_id"]]
            self._awaited = [remedies.read(history["error"] or {}) for history in histories if history["awaits_agents"]]
            self._call_again({"history_results": histories})
        published_crls.maintain(self.run, publications.list_distinct(self._list_issuers().values()))
        messages.report(*map(Message.load, self._result.values["provisional"]))

    def build_result(self) -> PeopleResult:
        values = self._result.values
        result: PeopleResult = {
            "lines": values["lines"],
            "totals": values["totals"],
            "awaited": values["awaited"],
            "progress": values["progress"],
            "failed_ids": values["failed_ids"],
            "request_ids": self._request_ids,
            "failures": [failure.dump() for failure in self._crl_failures],
        }
        found = list(self._crl_failures)
        if values["problem"]:
            found.insert(0, Failure.read(values["problem"]))
        joined = Failure.join(found)
        if joined:
            result["problem"] = {"msg": joined.message, "error_class": joined.error_class}
        steps = remedies.list_steps([Remedy(steps=tuple(joined.remedies if joined else ())), *self._awaited])
        if steps:
            result["remedies"] = steps
        return result

    @property
    def _entries(self) -> list[calls.PeopleEntry]:
        return self._options["keys"] or []

    @property
    def _requests(self) -> Requests:
        return self._result.values["requests"]

    def _report_unserved_orders(self) -> None:
        """Report each order that is left to a station which the play does not include."""
        for person_id, station in self._result.values["ordering_stations"].items():
            if station not in self.run.play.variables["ansible_play_hosts_all"]:
                cause = f"{person_id} is in the list of {station}, which this run leaves out, so the order is not done"
                remedy = offer(f"Repeat the order on {station}", "correct")
                messages.report(Message("order-for-other-station", cause, remedy, place=person_id))

    def _ask_cas(self) -> None:
        """Obtain the certificates and the revocations that the last call has requested."""
        if self._requests["to_certify"]:
            self._call_again({"issuer_problems": self._certify(self._requests["to_certify"])})
        if self._requests["to_revoke"]:
            self._call_again({"revoked": self._revoke(self._requests["to_revoke"])})

    def _has_changed_ca(self) -> bool:
        """Return whether an issuer that was asked for its CRL has a key, expiry or revocation that the plan lacks."""
        assumed_cas = self._result.values["assumed_cas"]
        if assumed_cas is None:
            return False
        for entry in self._entries or [calls.PeopleEntry()]:
            issuer = entry.get("issuer") or self._options["issuer"]
            settings = declared_cas.read_settings(issuer)
            if settings is None:
                continue
            location = cast(present_cas.CaLocation, settings)  # its members are optional, and of any type
            ca = present_cas.read_announced(location)
            if ca and assumed_cas.get(ca.ca_id) != ca.not_after:
                return True
            revoked = present_cas.read_revoked_keys(location) if ca else {}
            if not set(revoked.values()).isdisjoint(self._result.values["assumed_valid"]):
                return True
        return False

    def _call(self, answers: calls.PeopleOptions) -> None:
        options: calls.PeopleOptions = {**self._options, **answers}
        self._result = self.run.call(calls.SERVE_PEOPLE, options, "archiver", self._delivery_options)
        require_success(self._result)

    def _lacks_vouched_certificate(self) -> bool:
        """Return whether the address book lacks a certificate. A CA on a host shows its chain only with its CRL."""
        return any(row["id"] == "address-book-lacks-certificate" for row in self._result.values["provisional"])

    def _call_again(self, answers: calls.PeopleOptions) -> None:
        self._call({**answers, "previous": self._result.values["progress"]})

    def _certify(self, to_certify: Sequence[WaitingKey]) -> dict[str, ErrorRow]:
        """Obtain the certificates that need errands, and return by key why one has failed."""
        entries = self._entries
        csrs = []
        for waiting in to_certify:
            entry = entries[waiting["position"]]
            own_issuer = {"issuer": entry["issuer"]} if "issuer" in entry else {}
            csrs.append(WaitingCsr(waiting["row"], {**waiting["item"], **own_issuer}, waiting["position"]))
        certification = Certification(self.run, self._options["issuer"])
        certification.obtain(csrs)
        return {key: failure.build_row() for key, failure in certification.failures.items()}

    def _revoke(self, pending: OpenRevocations) -> list[RevocationRow]:
        compromised = set(pending["compromised"])
        offers: list[tuple[int, Offer]] = []
        for position, issuer in self._list_issuers().items():
            own = revocation_offers.build(issuer, pending["to_revoke"], pending["to_confirm"], CESSATION, compromised)
            offers += [(position, revocation) for revocation in own]
        return revoke.ask_issuers(self.run, offers, vault={})

    def _list_issuers(self) -> dict[int, object]:
        """Return each distinct issuer by the position of an entry that has it. The default follows the last entry."""
        entries = self._entries
        issuers = {len(entries): self._options["issuer"]} if self._options["issuer"] else {}
        for position, entry in enumerate(entries):
            if isinstance(entry, Mapping) and entry.get("issuer") and entry["issuer"] not in issuers.values():
                issuers[position] = entry["issuer"]
        return issuers


def _evaluate_delivery_options(run: Run) -> dict[str, object]:
    """Return those options, with the error in ``obstacle`` if one of them cannot be evaluated."""
    scope = VariableScope(run.play.templar, run.play.variables)
    options: dict[str, object] = {}
    unset = run.find_unset(_OPTIONAL_VARIABLES)
    for option, variable in _DELIVERY_VARIABLES.items():
        if variable in unset:
            continue
        try:
            options[option] = scope.evaluate({variable: run.play.variables.get(variable)}, "vars").get(variable)
        except OptionError as error:
            options["obstacle"] = str(error)
    return {option: value for option, value in options.items() if value}
