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

from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypedDict

from ....module_utils._base.errors import HostError, KeyLost, PolicyRefused
from ....module_utils._base.messages import Message
from ....module_utils._protocol.key_certificate import Row, WaitingRow, get_declared_key
from ..._ansible import failures
from ..._ansible.failures import Failure
from ..._items import declarations
from ..._lifecycle.declaration import declared_keys, required_archives
from ..._lifecycle.provisioning import provision_results
from ..errands import calls, kinds, order
from . import declared_csrs, role_calls, services
from .certification import Certification, WaitingCsr
from .routine import Routine
from .run import Run, Stopped, require_success

if TYPE_CHECKING:
    from ....module_utils._protocol.provisioned_keys import ApplyOptions
    from ..._lifecycle.provisioning.ca_order import UncheckedCa
    from ..._lifecycle.provisioning.pass_results import ProvisionedValues
    from ..._oversight.report.registered import ProvisionResult, TokenValues


class Inputs(TypedDict, total=False):
    """The role's variables, before the modules validate them."""

    options: calls.ProvisionOptions
    tokens: list[Any]
    #: The option ``keys`` of key_export_info, if the role deliver removes the keys that it has delivered.
    exports: list[Any]
    settling_time: object


def _may_erase(token: object) -> bool:
    return isinstance(token, Mapping) and bool(token.get("destroy_objects"))


class Provision(Routine[Inputs]):
    """Give a host the keys and certificates that it declares.

    Attributes:
        values: The result of provisioned_keys, with the outcome of the later certification.
    """

    name = "provision"
    notifies = True

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._options: calls.ProvisionOptions = inputs["options"]
        self._declared = declarations.read_leniently(self._options["keys"])  # provisioned_keys refuses anything else
        self.values: ProvisionedValues = {}
        self._tokens: TokenValues | None = None
        #: By the key of an item, why its issuer has failed.
        self._uncertified: dict[str, str] = {}
        #: The failures that the summary cannot attribute to one key.
        self._failures: list[Failure] = []
        self._lost: list[Failure] = []
        self._unreadable = role_calls.find_unreadable_lists(run)
        self._certification = Certification(run, self._options["issuer"], self._describe_records, creates_cas=True)
        settings = services.Settings(self._options["issuer"], self._options["notifies"], inputs.get("settling_time"))
        self.services = services.Services(run, self._declared, settings)

    def proceed(self) -> None:
        self.note_failure(self._unreadable)
        role_calls.check(self.run, self._declared)  # 1
        self.require_archives()
        self.create_tokens()
        if self._options["keys"] == [] and self._options["disks"] == []:
            return
        self.provide()  # 2, 3, 4
        self._serve()  # 5

    def provide(self, limits: ApplyOptions | None = None, first: Collection[str] | None = None) -> None:
        """Generate, archive and certify the keys. The role apply gives the ``limits``, and the keys that are new."""
        has_new_member = any(item.has_trust_files and (first is None or item.key in first) for item in self._declared)
        self._provision(limits, has_new_member)  # 2
        self._certify()  # 3
        self._fail_for_urgent_requests()
        self._find_cas(self.values.get("unchecked_cas", ()))  # 4

    def build_result(self) -> ProvisionResult:
        found = [*self._failures, self._certification.build_failure(), *self.services.list_failures(), *self._lost]
        return {
            **self.values,
            "by_key": provision_results.describe(self.values, self._declared),
            "tokens": self._tokens,
            "uncertified": self._uncertified,
            "failures": [failure.dump() for failure in self._failures],
            "lost": [failure.dump() for failure in self._lost],
            "services": self.services.describe(),
            **failures.defer(found),
        }

    @property
    def _certificate_rows(self) -> list[Row]:
        return self.values.get("certified", {}).get("results", [])

    def require_archives(self) -> None:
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

    def create_tokens(self) -> None:
        """Initialize the declared tokens that are missing."""
        if self.inputs["tokens"] == []:
            return
        if self._unreadable and any(map(_may_erase, self.inputs["tokens"])):
            cause = "keyops_tokens is skipped, because destroy_objects may erase unknown keys"
            self.run.report(Message("tokens-skipped", cause))
            return
        declared = declared_keys.read(self._options["keys"])
        items = declared_keys.select(declared, "private_key_info", None, False)
        options = calls.TokenOptions(tokens=self.inputs["tokens"], protected_keys=[item["key"] for item in items])
        result = self.run.call(calls.CREATE_TOKENS, options, duty="archiver")
        if not result.is_complete:
            raise Stopped(result.raw)
        self._tokens = result.values
        self.note_failure(result.failure)

    def _provision(self, limits: ApplyOptions | None, checks_roots: bool) -> None:
        options: calls.ProvisionOptions = {**self._options, "keys": self._skip_delivered()}
        if limits is not None:
            options["_apply"] = limits
        if checks_roots:
            options["_trust_scope"] = services.name_trust_scope(self.run, self.name)
        result = self.run.call(calls.PROVISION, options, duty="archiver")
        self.values = result.values
        if result.failure and result.failure.is_any_of(KeyLost):
            self._lost.append(result.failure)
        elif result.is_complete or result.changed or self.inputs["tokens"]:  # the summary must show what was done
            self.note_failure(result.failure)
        else:
            raise Stopped(result.raw)

    def _skip_delivered(self) -> calls.Items:
        """Return ``keyops_keys`` without the keys that their owners have got, and that the host need not have."""
        keys = self._options["keys"]
        if not self.inputs["exports"]:
            return keys
        exports = require_success(self.run.call(calls.FIND_EXPORTS, calls.KeysOptions(keys=self.inputs["exports"])))
        delivered = {row["key"] for row in exports["results"] if row["state"] == "delivered"}
        if len(self._declared) != len(keys) or not all(item.has_key for item in self._declared):
            return keys  # provisioned_keys names the mistake
        return [item for item in keys if item["key"] not in delivered]

    def _certify(self) -> None:
        waiting: list[WaitingRow] = self.values.get("certified", {}).get("waiting", [])
        for level in sorted({row["round"] for row in waiting}):
            rows = [row for row in waiting if row["round"] == level]
            self.run.stage = order.below_cas(level)
            csrs = declared_csrs.describe(self._declared, rows)
            self._certification.obtain(csrs)
            self._certification.update_rows(self._certificate_rows, csrs)
        if not waiting:
            return

        # A staged key waits under another path than that of its item.
        declared_keys_by_path = {row["key"]: get_declared_key(row) for row in waiting}
        self._mark_certified({declared_keys_by_path[path] for path in self._certification.certified}, is_certified=True)
        causes = self._certification.list_causes()
        self._uncertified = {declared_keys_by_path[path]: cause for path, cause in causes.items()}
        self._publish(set(self.values.get("staged", ())).intersection(declared_keys_by_path.values()))

    def _fail_for_urgent_requests(self) -> None:
        rows = [row for row in self._certificate_rows if row["key"] not in self._uncertified]
        self._failures += self._certification.list_urgent_requests(rows, self._declared)

    def _describe_records(self, csrs: Sequence[WaitingCsr]) -> calls.ProvisionOptions:
        keys = {csr.key for csr in csrs}
        certified = [item for item in self._declared if item.key in keys]
        return declared_csrs.describe_records(self._options, self._declared, certified)

    def _mark_certified(self, keys: set[str], is_certified: bool) -> None:
        for row in self._certificate_rows:
            if row["key"] in keys:
                row["changed"] = is_certified

    def _publish(self, staged: set[str]) -> None:
        """Move the complete files of these keys to their paths."""
        if not staged:
            return
        options = calls.ProvisionOptions(
            keys=[item for item in self._options["keys"] if item["key"] in staged],
            issuer=self._options["issuer"],
            ahead=self._options["ahead"],
            notifies=self._options["notifies"],
            key_owner=self._options["key_owner"],
        )
        self.note_failure(self.run.call(calls.PROVISION, options, duty="archiver").failure)

    def _find_cas(self, cas: Sequence[UncheckedCa]) -> None:
        """Predict the error with which a real run would fail for a CA that does not exist."""
        tickets = []
        for ca in cas:
            path = ca["certificate"]
            batch = f"find {self.run.scope} {ca['host']}:{path}"
            errand = kinds.FindCaCertificate(host=ca["host"], label=f"find {path}", batch=batch, path=path)
            tickets.append((ca, self.run.send(errand)))
        if tickets:
            self.run.wait()
        for ca, ticket in tickets:
            if ticket.answer.reply:
                continue
            missing = Failure.of_row(ca["obstacle"]).add_context(
                f"the CA certificate {ca['certificate']} does not exist"
            )
            failure = ticket.answer.failure or missing
            context = f"No certificate for {', '.join(ca['needed_by'])}: the CA on {ca['host']} cannot sign"
            self._failures.append(failure.add_context(context, HostError))
            self._mark_certified(set(ca["needed_by"]), is_certified=False)

    def _serve(self) -> None:
        trust = services.TrustUpdate()
        if self.values.get("has_trust_files"):
            trust = self.services.update_trust(self.name)
        if self.values.get("services_outdated") or trust.served:
            self.services.notify(None, [*self.values["changed_keys"], *trust.changed_keys], records_loaded=True)

    def note_failure(self, failure: Failure | None) -> None:
        """Keep a failure for the end of the role."""
        if failure:
            self._failures.append(failure)
