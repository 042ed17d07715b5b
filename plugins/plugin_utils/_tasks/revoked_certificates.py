# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of revoked_certificates: every certificate gets a result, even if the CA cannot be used."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import revoked_certificates as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.revoked_certificates import (
    build_row,
    read_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed, add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import revocation_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import ca_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import observed_cas, reported_revocations


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Revoke certificates on the CA's host. Raise HostFailed, with ``results``, if any revocation failed."""
    certificates = read_certificates(task.params["certificates"])
    warnings: list[str] = []
    digest = revocation_notes.compute_digest(task.vault)
    try:
        reply = revocation_notes.call_ca(
            lambda notes: task.call(protocol.REVOKE, notes), task.vault, task.check_mode, warnings, digest
        )
    except HostFailed as error:
        rows = [build_row(certificate, "failed", str(error)) for certificate in certificates]
        raise HostFailed({**error.result, "results": rows}) from error

    if not task.check_mode:
        requested = {canonical.hash_bytes(certificate) for certificate in certificates}
        revoked = requested.intersection(reported_revocations.list_digests(reply.results))
        warnings += reported_revocations.record(task.vault, revoked)
        warnings += ca_notes.record_reported(task.vault, certificates, revoked, task.params["reason"])

    problems = [row["problem"] or "" for row in reply.results if row["state"] == "failed"]
    if problems:
        distinct_problems = dict.fromkeys(problems)
        message = f"not all certificates are revoked: {'; '.join(distinct_problems)}"
        raise HostFailed({**reply.raw, "failed": True, "msg": message, "error_class": reply.relay})

    result = dict(reply.raw)
    dates = result.pop("ca_dates", None)
    if not task.check_mode:
        warnings += observed_cas.record(task.vault, dates)
    return add_warnings(result, warnings)
