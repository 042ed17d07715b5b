# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of signed_certificates.

1. With a policy, the host describes the CA's key. If the policy refuses it, only the renewals are signed.
2. The CA gets the vault's notes of revocations before it signs a CRL.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import FileMissing, FormatError, OptionError, PolicyRefused
from ...module_utils._base.formats import canonical
from ...module_utils._protocol import signed_certificates as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.issuer_types import IssuedRow
from .._ansible import declared_cas
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import HostFailed, explain_malformed_reply
from .._ansible.play_access import PlayAccess
from .._certificates import (
    absent_cas,
    ca_lineages,
    client_limits,
    constrained_common_names,
    issuer_settings,
    new_ca_keys,
    reported_chains,
    revocation_notes,
)
from .._items import purpose_names, short_form
from .._state.ledger import certificate_standing
from .._state.vault.contract import Vault

_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task) -> TaskResult:
    """Issue certificates on the CA's host."""
    try:
        result = _issue(task)
    except HostFailed as error:
        error.result = absent_cas.explain_failure(error.result, task.params)
        raise
    steps = remedies.list_steps(map(remedies.read, result["results"]))
    return {**result, "remedies": steps} if steps else result


def run_at_declared_ca(play: PlayAccess, task: _Task) -> TaskResult:
    """Issue certificates with a CA that the run should have created by now, and explain why if it has not."""
    try:
        return run(task)
    except HostFailed as error:
        certificate = task.params["certificate"]
        if error.result.get("error_class") != FileMissing.__name__ or certificate not in str(error.result.get("msg")):
            raise
        cas = declared_cas.DeclaredCas(play.templar, play.variables, task.transport == "local", task.lockstep)
        obstacle = cas.explain_missing(declared_cas.build_address(task.host, task.params["key"]))
        if obstacle is None:
            raise
        cause = f"the CA certificate {certificate} does not exist: {obstacle.cause}"
        raise FileMissing(cause, obstacle.remedy) from error


def _issue(task: _Task) -> TaskResult:
    csrs = task.params["requests"]
    if task.policy is None or not csrs:
        return _sign(task, csrs)
    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from .._policy import ca_key_policy, key_storage

    ca = _read_ca(task)  # 1
    key_storage.check_reported(ca["file"])
    name = issuer_settings.describe_ca(task.params)
    renewals = set(task.params["renewals"])
    has_first = not renewals.issuperset(csrs)
    try:
        messages.report(*ca_key_policy.check_ca_key(task.policy, name, task.params["key"], ca, has_first))
    except PolicyRefused as refusal:
        if task.params["on_refusal"] == "fail":
            raise
        refused_row = IssuedRow(issued=None, issued_by=ca["certificate"], error=str(refusal))
        if refusal.remedy.steps:
            refused_row["remedies"] = remedies.list_steps([refusal.remedy])
        messages.report(*ca_key_policy.check_ca_key(task.policy, name, task.params["key"], ca, is_first=False))
        return _sign_renewals(task, refused_row)
    return _sign(task, csrs)


def _read_ca(task: _Task) -> protocol.CaRow:
    """Return the host's description of the CA."""
    rows = task.call(protocol.DESCRIBE, None, requests=[], renewals=[]).results
    with explain_malformed_reply("its CA"):
        if len(rows) != 1:
            raise FormatError("the rows do not match the task")
        canonical.check_fields(rows[0], {"algorithm": str, "file": dict, "certificate": str}, "a row")
    return rows[0]


def _sign_renewals(task: _Task, refused_row: IssuedRow) -> TaskResult:
    """Sign only the renewals, and return a result in which each other CSR has ``refused_row``."""
    csrs = task.params["requests"]
    renewals = set(task.params["renewals"])
    accepted = [csr for csr in csrs if csr in renewals]
    result = _sign(task, accepted)  # even if there are none, because the CRL may be due
    rows_by_csr = dict(zip(accepted, result["results"]))
    return {**result, "results": [rows_by_csr.get(csr, refused_row) for csr in csrs]}


def _read_purpose_and_names(params: protocol.Options) -> tuple[list[str], list[str]]:
    """Return the purposes and the subject alternative names in their normal form, or raise OptionError."""
    purposes = short_form.read_purposes(params["purpose"]) if params["purpose"] else []
    if not params["names"]:
        return purposes, []
    if not purposes:
        raise OptionError("names: it needs a purpose; set one, such as purpose: tls_server")
    names = purpose_names.read(params["names"], purposes[0])
    if not purpose_names.list_alt_names(names[:1]):
        raise OptionError(
            f"names: {names[0].value!r} could only be in the subject, which comes from the CSR; remove it, or give a "
            "host name the prefix DNS:"
        )
    return purposes, purpose_names.list_alt_names(names)


def _sign(task: _Task, csrs: Sequence[str]) -> TaskResult:
    purposes, names = _read_purpose_and_names(task.params)
    has_notes = task.vault is not None and certificate_standing.has_revocations(task.vault)
    digest = None if has_notes else ""
    reply = revocation_notes.call_ca(  # 2
        lambda notes: task.call(protocol.SIGN, notes, requests=list(csrs), purpose=purposes, names=names),
        task.vault,
        task.check_mode,
        digest,
    )
    result = dict(reply.raw)
    messages.report(*client_limits.check_signed(reply.results))
    if purposes:  # the CSRs are from other devices, so no key_certificate follows that would warn
        messages.report(*constrained_common_names.check_signed(reply.results))
    reported_chains.add(ca_lineages.name_ca(task.host, task.params["certificate"]), str(result.pop("ca_chain", "")))
    reported_copy = result.pop("ca_copy", None)
    if not task.check_mode:
        absent_cas.keep_copy(task.vault, task.host, task.params, reported_copy)

    revocation_notes.record_reply(task.vault, result, task.check_mode)
    new_ca_keys.report_new_records(result.pop("new_records", None), task.check_mode)
    return result
