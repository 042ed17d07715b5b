# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of signed_certificates: the CA gets the vault's notes of revocations before it signs a CRL."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import signed_certificates as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import revocation_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import key_notes


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Issue certificates on the CA's host."""
    warnings: list[str] = []
    has_notes = task.vault is not None and key_notes.has_revocations(task.vault)
    digest = None if has_notes else ""
    reply = revocation_notes.call_ca(
        lambda notes: task.call(protocol.SIGN, notes), task.vault, task.check_mode, warnings, digest
    )
    return add_warnings(reply.raw, warnings)
