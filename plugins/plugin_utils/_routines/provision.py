# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role provision.

1. Refuse a key that the policy requires to be archived, but that would not be. Create the missing tokens.
2. Generate, archive and certify the keys (_tasks/provisioned_keys.py), except those that were delivered and removed.
3. Obtain the certificates that need errands, from the roots down. Move the staged keys that have one into service.
4. In check mode, look for the CAs that the run would need, but not create.
5. Write ``ca_file`` and ``crl_file``, and notify the services.

A key's problem stops none of these steps for the other keys.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypedDict

from ...module_utils._errors import FileMissing, HostError, KeyLost, PolicyRefused
from ...module_utils._protocol.common import TaskResult
from .._declaration import declared_keys, required_archives
from .._errands import kinds, order, problems
from .._errands.problems import Problem
from .._items import declarations
from . import declared_csrs, pending_requests, services
from .certification import Certification, WaitingCsr
from .routine import Routine, select_values
from .run import Run, Stopped


class Inputs(TypedDict, total=False):
    """The role's variables, before the modules validate them."""

    #: The options of provisioned_keys.
    options: dict[str, Any]
    tokens: list[Any]
    #: The option ``keys`` of key_export_info, if the role deliver removes the keys that it has delivered.
    exports: list[Any]
    settling_time: object


class Provision(Routine[Inputs]):
    """Give a host the keys and certificates that it declares."""

    name = "provision"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._options = inputs["options"]
        self._declared = declarations.read_leniently(self._options["keys"])  # provisioned_keys refuses anything else
        self._result: TaskResult = {}
        #: The problems that the summary cannot attribute to one key.
        self._failures: list[Problem] = []
        self._lost: list[Problem] = []
        self._certification = Certification(run, self._options["issuer"], self._describe_records, creates_cas=True)
        settings = services.Settings(self._options["issuer"], self._options["notifies"], inputs.get("settling_time"))
        self._services = services.Services(run, self._declared, settings)

    def proceed(self) -> None:
        self._require_archives()  # 1
        self._create_tokens()
        if self._options["keys"] == [] and self._options["disks"] == []:
            return
        self._provision()  # 2
        self._certify()  # 3
        self._fail_for_urgent_requests()
        self._find_cas()  # 4
        self._serve()  # 5

    def build_result(self) -> TaskResult:
        certification = self._certification.build_problem()
        found = [*self._failures, *filter(None, [certification]), *self._services.list_problems(), *self._lost]
        return {
            **self._result,
            "failures": self._failures,
            "lost": self._lost,
            "services": self._services.describe(),
            **problems.build_result(found),
        }

    def _require_archives(self) -> None:
        """Check the policy before any key is generated, because csr would notice only keys that need a certificate."""
        policy = self.run.get_common_option("policy")
        if policy in (None, ""):  # the modules report an empty policy file
            return
        items = [item for item in self._declared if item.has_key]
        unarchived = required_archives.list_required(items, policy, self._options["recovery_groups"] or [])
        if unarchived:
            raise PolicyRefused(
                "The policy requires archiving these keys (rule archive: required of their usage), but they would not "
                f"be archived: {', '.join(item.key for item in unarchived)}. Set keyops_recovery_groups and remove "
                "archive: false from these keys in keyops_keys, or change the policy."
            )

    def _create_tokens(self) -> None:
        if self.inputs["tokens"] == []:
            return
        declared = declared_keys.read(self._options["keys"])
        items = declared_keys.select(declared, "private_key_info", None, False, self.run.warn)
        options = {"tokens": self.inputs["tokens"], "protected_keys": [item["key"] for item in items]}
        result = self.run.call("hsm_token", options, duty="archiver", common=["state_dir"])
        if result.get("failed") and "failed_tokens" not in result:
            raise Stopped(result)
        self._result["tokens"] = select_values(result)
        self._note_failure(result)

    def _provision(self) -> None:
        result = self.run.call("provisioned_keys", {**self._options, "keys": self._skip_delivered()}, duty="archiver")
        is_lost = result.get("error_class") == KeyLost.__name__
        has_done_nothing = not (result.get("changed") or "certified" in result or self._result)
        if result.get("failed") and has_done_nothing and not is_lost:
            raise Stopped(result)
        self._result.update(select_values(result))
        self._result["only_new_certificates"] = list_only_new_certificates(result.get("diff", ()))
        if is_lost:
            self._lost.append(problems.read(result))
        else:
            self._note_failure(result)

    def _skip_delivered(self) -> object:
        """Return ``keyops_keys`` without the keys that their owners have got, and that the host need not have."""
        keys = self._options["keys"]
        if not self.inputs["exports"]:
            return keys
        result = self.run.call("key_export_info", {"keys": self.inputs["exports"]}, common=["state_dir"])
        if result.get("failed"):
            raise Stopped(result)
        delivered = {row["key"] for row in result["results"] if row["state"] == "delivered"}
        if len(self._declared) != len(keys) or not all(item.has_key for item in self._declared):
            return keys  # provisioned_keys names the mistake
        return [item for item in keys if item["key"] not in delivered]

    def _certify(self) -> None:
        certified = self._result.get("certified", {})
        waiting = certified.get("waiting") or []
        for level in sorted({row["round"] for row in waiting}):
            rows = [row for row in waiting if row["round"] == level]
            self.run.stage = order.below_cas(level)
            csrs = declared_csrs.describe(self._declared, rows)
            self._certification.obtain(csrs)
            self._certification.update_rows(certified["results"], csrs)
        if not waiting:
            return

        # A staged key waits under another path than that of its item.
        declared_keys_by_path = {row["key"]: row.get("declared_key", row["key"]) for row in waiting}
        self._mark_certified({declared_keys_by_path[path] for path in self._certification.certified}, is_certified=True)
        causes = self._certification.list_causes()
        self._result["uncertified"] = {declared_keys_by_path[path]: cause for path, cause in causes.items()}
        self._publish(set(self._result.get("staged", ())).intersection(declared_keys_by_path.values()))

    def _fail_for_urgent_requests(self) -> None:
        """Record a problem for each key that cannot wait for the CA's approval."""
        failed = self._result.get("uncertified", {})
        rows = [row for row in self._result.get("certified", {}).get("results", ()) if row["key"] not in failed]
        self._failures += pending_requests.list_problems(rows, self._declared, self.run.play.check_mode).values()

    def _describe_records(self, csrs: Sequence[WaitingCsr]) -> Mapping[str, Any]:
        keys = {csr.row["key"] for csr in csrs}
        certified = [item for item in self._declared if item.key in keys]
        return declared_csrs.describe_records(self._options, self._declared, certified, self.run.warn)

    def _mark_certified(self, keys: set[str], is_certified: bool) -> None:
        for row in self._result["certified"]["results"]:
            if row["key"] in keys:
                row["changed"] = is_certified

    def _publish(self, staged: set[str]) -> None:
        """Move the complete files of these keys to their paths."""
        if not staged:
            return
        options = {name: self._options[name] for name in ("issuer", "ahead", "notifies", "key_owner")}
        options["keys"] = [item for item in self._options["keys"] if item["key"] in staged]
        self._note_failure(self.run.call("provisioned_keys", options, duty="archiver"))

    def _find_cas(self) -> None:
        """Predict the error with which a real run would fail for a CA that does not exist."""
        tickets = []
        for ca in self._result.get("unchecked_cas", ()):
            path = ca["certificate"]
            batch = f"find {self.run.scope} {ca['host']}:{path}"
            errand = kinds.FindCaCertificate(host=ca["host"], label=f"find {path}", batch=batch, path=path)
            tickets.append((ca, self.run.send(errand)))
        if tickets:
            self.run.wait()
        for ca, ticket in tickets:
            if ticket.answer.reply:
                continue
            missing = FileMissing(f"the CA certificate {ca['certificate']} does not exist: {ca['obstacle']}")
            problem = ticket.answer.problem or problems.of_error(missing)
            context = f"No certificate for {', '.join(ca['needed_by'])}: the CA on {ca['host']} cannot sign"
            self._failures.append(problems.add_context(problem, context, HostError))
            self._mark_certified(set(ca["needed_by"]), is_certified=False)

    def _serve(self) -> None:
        trust = self._services.update_trust(self.name) if self._result.get("has_trust_files") else {}
        if self._result.get("services_outdated") or trust.get("served"):
            changed_keys = [*self._result["changed_keys"], *trust.get("changed_keys", ())]
            self._services.notify(None, changed_keys, records_loaded=True)

    def _note_failure(self, result: TaskResult) -> None:
        if result.get("failed"):
            self._failures.append(problems.read(result))


def list_only_new_certificates(diffs: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the keys in whose existing archive records nothing but the certificates has changed."""
    is_only_certificates: dict[str, bool] = {}
    for diff in diffs:
        header = str(diff.get("before_header"))
        if header.endswith(" (archive)"):
            key = header.removesuffix(" (archive)")
            has_no_other_change = diff["before"].get("outdated") == ["certificates"]
            is_only_certificates[key] = is_only_certificates.get(key, True) and has_no_other_change
    return [key for key, is_only in is_only_certificates.items() if is_only]
