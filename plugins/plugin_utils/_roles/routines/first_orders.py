# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Obtain the certificates that the upkeep of a host needs errands for, from the roots down.

A staged key that has its certificate is then moved into service. Check mode instead looks for the CAs that the run
would need, but not create.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ....module_utils._base.errors import HostError
from ....module_utils._protocol.key_certificate import Row, WaitingRow, get_declared_key
from ..._ansible.failures import Failure
from ..errands import calls, kinds, order
from . import declared_csrs
from .certification import Certification, WaitingCsr
from .host_work import HostWork

if TYPE_CHECKING:
    from ..._lifecycle.provisioning.ca_order import UncheckedCa


class FirstOrders:
    """The orders of one host's upkeep.

    Attributes:
        uncertified: By the key of an item, why its issuer has failed.
        expiry_times: By the key of an item, when the certificate that an errand has obtained expires.
    """

    def __init__(self, work: HostWork) -> None:
        self.uncertified: dict[str, str] = {}
        self.expiry_times: dict[str, str | None] = {}
        self._work = work
        self._run = work.run
        issuer = work.options.get("issuer")
        self._certification = Certification(work.run, issuer, self._describe_records, creates_cas=True)

    @property
    def has_certified(self) -> bool:
        """Whether an errand has obtained any certificate."""
        return bool(self._certification.certified)

    def complete(self) -> None:
        """Obtain the certificates that wait, and note the failures."""
        work = self._work
        self._certify()
        rows = [row for row in self._certificate_rows if row["key"] not in self.uncertified]
        urgent = self._certification.list_urgent_requests(rows, work.declared)
        if urgent:
            work.failures += urgent
            work.values["failed_keys"] = [*work.values.get("failed_keys", ()), *(failure.key for failure in urgent)]
        self._find_cas(work.values.get("unchecked_cas", ()))

    def build_failure(self) -> Failure | None:
        """Return one failure for all keys whose issuers have failed, or None."""
        return self._certification.build_failure()

    def list_unfinished(self) -> list[str]:
        """Return the new keys that still lack their key or their certificate. In check mode, those are all."""
        values = self._work.values
        first_keys = values.get("_first_keys", [])
        if self._run.play.check_mode:
            return first_keys
        unfinished = {*values.get("failed_keys", ()), *values.get("staged", ())}
        unfinished.update(str(row["key"]) for row in self._certificate_rows if row["problem"] and not row["changed"])
        generated = {row["key"] for row in values.get("generated", {}).get("results", []) if row["key_id"]}
        return [key for key in first_keys if key in unfinished or key not in generated]

    @property
    def _certificate_rows(self) -> list[Row]:
        return self._work.values.get("certified", {}).get("results", [])

    def _certify(self) -> None:
        work = self._work
        waiting: list[WaitingRow] = work.values.get("certified", {}).get("waiting", [])
        for level in sorted({row["round"] for row in waiting}):
            rows = [row for row in waiting if row["round"] == level]
            self._run.stage = order.below_cas(level)
            csrs = declared_csrs.describe(work.declared, rows)
            self._certification.obtain(csrs)
            self._certification.update_rows(self._certificate_rows, csrs)
        if not waiting:
            return

        # A staged key waits under another path than that of its item.
        declared_keys_by_path = {row["key"]: get_declared_key(row) for row in waiting}
        self._mark_certified({declared_keys_by_path[path] for path in self._certification.certified}, is_certified=True)
        obtained = self._certification.expiry_times
        self.expiry_times = {declared_keys_by_path[path]: not_after for path, not_after in obtained.items()}
        causes = self._certification.list_causes()
        self.uncertified = {declared_keys_by_path[path]: cause for path, cause in causes.items()}
        self._publish(set(work.values.get("staged", ())).intersection(declared_keys_by_path.values()))

    def _describe_records(self, csrs: Sequence[WaitingCsr]) -> calls.ApplyOptions:
        keys = {csr.key for csr in csrs}
        certified = [item for item in self._work.declared if item.key in keys]
        return declared_csrs.describe_records(self._work.options, self._work.declared, certified)

    def _mark_certified(self, keys: set[str], is_certified: bool) -> None:
        for row in self._certificate_rows:
            if row["key"] in keys:
                row["changed"] = is_certified

    def _publish(self, staged: set[str]) -> None:
        """Move the complete files of these keys to their paths. They are missing there, so none is regenerated."""
        if not staged:
            return
        given = self._work.options
        options = calls.ApplyOptions(scope="provision", keys=[item for item in given["keys"] if item["key"] in staged])
        for name in ("issuer", "ahead", "notify_tasks", "key_owner"):
            if name in given:
                options[name] = given[name]
        self._work.note_failure(self._run.call(calls.APPLY, options, duty="archiver").failure)

    def _find_cas(self, cas: Sequence[UncheckedCa]) -> None:
        """Predict the error with which a real run would fail for a CA that does not exist."""
        tickets = []
        for ca in cas:
            path = ca["certificate"]
            batch = f"find {self._run.scope} {ca['host']}:{path}"
            errand = kinds.FindCaCertificate(host=ca["host"], label=f"find {path}", batch=batch, path=path)
            tickets.append((ca, self._run.send(errand)))
        if tickets:
            self._run.wait()
        for ca, ticket in tickets:
            if ticket.answer.reply:
                continue
            missing = Failure.of_row(ca["obstacle"]).add_context(
                f"the CA certificate {ca['certificate']} does not exist"
            )
            failure = ticket.answer.failure or missing
            context = f"No certificate for {', '.join(ca['needed_by'])}: the CA on {ca['host']} cannot sign"
            self._work.failures.append(failure.add_context(context, HostError))
            self._mark_certified(set(ca["needed_by"]), is_certified=False)
