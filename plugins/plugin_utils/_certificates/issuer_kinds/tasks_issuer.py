# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``tasks``: the user's task files. One leaves each certificate in a file on the host, and one revokes.

A CA revokes by serial number, so the second file gets only the certificates that the vault notes as this issuer's.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import ClassVar

from ....module_utils._base.algorithms import cannot_sign
from ....module_utils._base.errors import OptionError, record_missing_library
from ....module_utils._protocol.acme_order import OrderItem
from ....module_utils._protocol.common import ArgumentSpec, TaskResult
from ..._state.ledger import certificate_standing
from ..._state.ledger.certificate_chains import Leaf
from ..._state.vault.contract import Vault
from .. import revocation_outcomes, task_files
from ..revocation_outcomes import Outcome
from .issuer import CheckContext, Issuer, IssuerContext, SubjectKey

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

_REVOKE_OPTION = "issuer.tasks.revoke"
_MUST_BE_ABSOLUTE = "it must be the absolute path of a task file on the controller"


class TasksIssuer(Issuer):
    """Its settings are the path of the task file that certifies, or the paths certify and revoke."""

    kind = "tasks"
    may_be_public = True
    options: ClassVar[ArgumentSpec] = {"certify": {"type": "path", "required": True}, "revoke": {"type": "path"}}
    replies_in_files = True
    relies_on_notes = True

    @property
    def certify_path(self) -> str:
        """The task file that obtains a certificate, or "" if the settings lack one."""
        path = self.settings.get("certify") if isinstance(self.settings, Mapping) else self.settings
        return str(path or "")

    @property
    def revoke_path(self) -> str:
        """The task file that revokes a certificate, or "" if there is none."""
        path = self.settings.get("revoke") if isinstance(self.settings, Mapping) else None
        return str(path or "")

    def validate(self, key: str) -> None:
        if isinstance(self.settings, Mapping):
            super().validate(key)
        for option, path in self._list_files().items():
            if not path.startswith("/"):
                raise OptionError(f"{option}: for {key}: {_MUST_BE_ABSOLUTE}")

    def identify(self) -> str:
        return f"tasks {os.path.basename(self.certify_path)}"

    def check(self, context: CheckContext) -> None:
        for option, path in self._list_files().items():
            task_files.check_task_file(path, option)

    def check_settings(self, context: CheckContext) -> None:
        """Do nothing, because ``validate`` has checked all that needs no file."""

    def _list_files(self) -> dict[str, str]:
        """Return the paths of the task files, by the names of their options."""
        if not isinstance(self.settings, Mapping):
            return {"issuer.tasks": self.certify_path}
        files = {"issuer.tasks.certify": self.certify_path}
        if self.revoke_path:
            files[_REVOKE_OPTION] = self.revoke_path
        return files

    def explain_unsupported_key(self, key: SubjectKey) -> str:
        if cannot_sign(key.algorithm) and not key.has_statement:
            return "they cannot sign their CSRs, and request.possession names no other key that does"
        return ""

    def issue(self, orders: Sequence[OrderItem], context: IssuerContext) -> TaskResult:
        raise OptionError("issuer.tasks: only Ansible can run a task file; use the role certify")

    def may_revoke(self, certificate: bytes, playbook_dir: str, vault: Vault) -> bool:
        return bool(self.revoke_path and self.select_noted([certificate], vault))

    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        """Find the certificates for the user's tasks, which only _roles/routines/revoke.py can run.

        If there are any, the result has ``waiting``, and they are the ones that have failed.
        """
        vault = context.vault
        if not self.revoke_path or vault is None:
            return revocation_outcomes.revoke_each(certificates, lambda _certificate: Outcome("unknown"))

        own = self.select_noted(map(revocation_outcomes.read_leaf, certificates), vault)
        # A module's own report does not count: the user's tasks may have failed afterwards, before a CRL was published.
        revoked = certificate_standing.find_revoked_in_incidents(vault, [Leaf(der).digest for der in own])
        file_problem = self._find_revoke_file_problem()

        def classify(certificate: x509.Certificate) -> Outcome:
            der = certificate.public_bytes(serialization.Encoding.DER)
            if der not in own:
                return Outcome("unknown")
            if Leaf(der).digest in revoked:
                return Outcome("revoked")
            if file_problem:
                return Outcome("failed", problem=file_problem)
            if context.check_mode:
                return Outcome("revoked", changed=True)
            return Outcome("failed", problem=f"{_REVOKE_OPTION}: only compromise, retire_host and people run this file")

        result = revocation_outcomes.revoke_each(certificates, classify)
        if result.get("failed") and not file_problem:
            result["waiting"] = self.kind
        return result

    def _find_revoke_file_problem(self) -> str:
        """Return why the tasks that revoke cannot be included, or ""."""
        if not self.revoke_path.startswith("/"):
            return f"{_REVOKE_OPTION}: {_MUST_BE_ABSOLUTE}"
        try:
            task_files.check_task_file(self.revoke_path, _REVOKE_OPTION)
        except OptionError as error:
            return str(error)
        return ""

    def may_be_mistaken_for(self, other: TasksIssuer) -> bool:
        """Return whether another issuer has the same identifier, although it may be another CA."""
        if other.identify() != self.identify():
            return False
        return other.certify_path != self.certify_path or other.revoke_path not in ("", self.revoke_path)

    def needs_tasks(self) -> bool:
        return True

    def get_days(self) -> object:
        return None
