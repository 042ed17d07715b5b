# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn the findings about an offline CA's unreachable host into notes, until something of that CA expires."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from ..._certificates import absent_cas
from ..._state.vault.contract import Vault
from . import finding_kinds
from .all_findings import Evaluation


def excuse(
    evaluation: Evaluation,
    scans: Mapping[str, Any],
    vault: Vault | None,
    is_offline_host: Callable[[str], bool],
    is_offline: Callable[[str, str], bool],
) -> Evaluation:
    """Return the evaluation with those notes. ``scans`` has the results of the hosts' tasks."""
    findings = []
    notes = list(evaluation.notes)
    for finding in evaluation.findings:
        host = finding.host
        is_absent = finding.kind is finding_kinds.HOST_NOT_AUDITED and absent_cas.is_unreachable(scans.get(host))
        if is_absent and is_offline_host(host) and absent_cas.may_host_stay_absent(vault, host, is_offline):
            notes.append(f"{host}, whose CA is offline: {finding.detail}")
        else:
            findings.append(finding)
    return replace(evaluation, findings=tuple(findings), notes=tuple(notes))
