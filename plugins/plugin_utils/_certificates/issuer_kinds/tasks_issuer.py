# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``tasks``: a task file of the user, which leaves each certificate in a file on the host."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import ClassVar

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import cannot_sign
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.acme_order import OrderItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec, TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import revocation_outcomes, task_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import (
    CheckContext,
    Issuer,
    IssuerContext,
    SubjectKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.revocation_outcomes import Outcome


class TasksIssuer(Issuer):
    """Its settings are the path of the task file."""

    kind = "tasks"
    options: ClassVar[ArgumentSpec] = {}
    replies_in_files = True
    relies_on_notes = True

    def validate(self, key: str) -> None:
        if not isinstance(self.settings, str) or not self.settings.startswith("/"):
            raise OptionError(f"issuer.tasks: for {key}: it must be the absolute path of a task file on the controller")

    def identify(self) -> str:
        return f"tasks {os.path.basename(self.settings)}"

    def check(self, context: CheckContext) -> None:
        task_files.check_task_file(self.settings, "issuer.tasks")

    def explain_unsupported_key(self, key: SubjectKey) -> str:
        if cannot_sign(key.algorithm) and not key.has_statement:
            return "they cannot sign their CSRs, and request.possession names no other key that does"
        return ""

    def issue(self, orders: Sequence[OrderItem], context: IssuerContext) -> TaskResult:
        raise OptionError("issuer.tasks: only Ansible can run a task file; use the role certify")

    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        """Report every certificate as unknown, because the user's tasks only issue."""
        return revocation_outcomes.revoke_each(certificates, lambda _certificate: Outcome("unknown"))

    def needs_tasks(self) -> bool:
        return True

    def get_days(self) -> object:
        return None
