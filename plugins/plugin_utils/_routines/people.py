# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role people: call _people_keys, and again after the certificates, revocations and recoveries that it needs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypedDict

from ...module_utils._errors import OptionError
from ...module_utils._protocol._people_keys import OpenRevocations
from ...module_utils._protocol.common import TaskResult
from .._ansible.variable_scope import VariableScope
from .._certificates import present_cas, revocation_offers
from .._errands import problems
from .._ledger.person import CESSATION
from . import crls, history_recovery, people_roots, revoke
from .certification import Certification, WaitingCsr
from .routine import Routine, select_values
from .run import Run, Stopped

#: By option, the variables that only deliveries need, and that often read files.
_DELIVERY_VARIABLES = {
    "recovery_groups": "keyops_recovery_groups",
    "passwords_to": "keyops_people_passwords_to",
    "profile": "keyops_people_profile",
    "page_text": "keyops_people_page_text",
}


class Inputs(TypedDict):
    """The role's variables, before the module validates them."""

    #: The options of _people_keys.
    options: dict[str, Any]


class People(Routine[Inputs]):
    """Make the keys of people match their list."""

    name = "people"

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._options = {**inputs["options"], **_evaluate_delivery_options(run)}
        self._options["trusted_roots"] = people_roots.evaluate(run)
        self._result: TaskResult = {}
        self._crl_problems: Sequence[problems.Problem] = ()

    def proceed(self) -> None:
        self._call({})
        if "needs_roots" in self._result:
            self._options["trusted_roots"] = people_roots.read_declared(self.run, self._options["trusted_roots"])
            self._call({"previous": self._result["progress"]})
        self._ask_cas()
        self._crl_problems = crls.renew_for_people(self.run, self._options["keys"], self._options["issuer"])
        if self.run.remember(self._has_changed_ca):
            self._call({"previous": self._result["progress"]})
            self._ask_cas()
        if "to_recover" in self._result:
            self._call({"history_results": history_recovery.request_or_recover(self.run, self._result["to_recover"])})

    def build_result(self) -> TaskResult:
        result = select_values(self._result)
        found = list(self._crl_problems)
        if "problem" in result:
            found.insert(0, problems.read({**result["problem"], "remedies": self._result.get("remedies")}))
        if found:
            joined = problems.read(problems.build_result(found))
            result["problem"] = {"msg": joined["msg"], "error_class": joined["error_class"]}
            result["remedies"] = joined["remedies"]
        return result

    def _ask_cas(self) -> None:
        """Obtain the certificates and the revocations that the last call has requested."""
        if "to_certify" in self._result:
            self._call({"issuer_problems": self._certify(self._result["to_certify"])})
        if "to_revoke" in self._result:
            self._call({"revoked": self._revoke(self._result["to_revoke"])})

    def _has_changed_ca(self) -> bool:
        """Return whether an issuer that was asked for its CRL has another key or expiry than the plan has assumed."""
        if "assumed_cas" not in self._result:  # nothing can be delivered
            return False
        for entry in self._options["keys"] or [{}]:
            issuer = entry.get("issuer") or self._options["issuer"]
            ca = present_cas.read_announced(issuer["authority"]) if "authority" in issuer else None
            if ca and self._result["assumed_cas"].get(ca.ca_id) != ca.not_after:
                return True
        return False

    def _call(self, answers: Mapping[str, Any]) -> None:
        options = dict(self._options)
        if answers:
            options.update(answers, previous=self._result["progress"])
        self._result = self.run.call("_people_keys", options, duty="archiver")
        if self._result.get("failed"):
            raise Stopped(self._result)

    def _certify(self, to_certify: Mapping[str, Any]) -> dict[str, str]:
        """Obtain the certificates that need errands, and return by key why one has failed."""
        entries = self._options["keys"]
        csrs = []
        for row, item, position in zip(to_certify["rows"], to_certify["keys"], to_certify["entries"], strict=True):
            # The result has no issuer, which may have a secret.
            own_issuer = {"issuer": entries[position]["issuer"]} if "issuer" in entries[position] else {}
            csrs.append(WaitingCsr(row, {**item, **own_issuer}, position))
        certification = Certification(self.run, self._options["issuer"])
        certification.obtain(csrs)
        return certification.list_causes()

    def _revoke(self, pending: OpenRevocations) -> Sequence[Mapping[str, Any]]:
        compromised = set(pending["compromised"])
        offers: list[tuple[int, Mapping[str, Any]]] = []
        for position, issuer in self._list_issuers().items():
            own = revocation_offers.build(issuer, pending["to_revoke"], pending["to_confirm"], CESSATION, compromised)
            offers += [(position, offer) for offer in own]
        return revoke.ask_issuers(self.run, offers, vault={})

    def _list_issuers(self) -> dict[int, object]:
        """Return each distinct issuer by the position of an entry that has it. The default follows the last entry."""
        entries = self._options["keys"] or []
        issuers = {len(entries): self._options["issuer"]} if self._options["issuer"] else {}
        for position, entry in enumerate(entries):
            if isinstance(entry, Mapping) and entry.get("issuer") and entry["issuer"] not in issuers.values():
                issuers[position] = entry["issuer"]
        return issuers


def _evaluate_delivery_options(run: Run) -> dict[str, object]:
    """Return those options, with the error in ``obstacle`` if one of them cannot be evaluated."""
    scope = VariableScope(run.play.templar, run.play.variables)
    options: dict[str, object] = {}
    for option, variable in _DELIVERY_VARIABLES.items():
        try:
            options[option] = scope.evaluate({variable: run.play.variables.get(variable)}, "vars").get(variable)
        except OptionError as error:
            options["obstacle"] = str(error)
    return {option: value for option, value in options.items() if value}
