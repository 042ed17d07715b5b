# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the receipt of a deposit in the owner's vault, and report which keys the escrow agency does not have yet."""

from __future__ import annotations

from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import paths
from ...module_utils._base.fs import safe_files
from ...module_utils._pki.statements.deposit_statement import DepositReceipt
from ...module_utils._protocol import deposit_receipt as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.escrow import deposits
from .._custody.recoverability.assessment import CURRENT, assess
from .._custody.recoverability.survey import Survey, read_survey
from .._state.vault import numbered
from .deposit_verification import parse_signer_certificate


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Verify and store an escrow agency's signed receipt for its copy of the key archive (the deposit).

    The result lists the keys that are absent, outdated or unusable in that copy.
    """
    task.vault.require_every_read()
    certificate = parse_signer_certificate(task.params["certificate"], "certificate")
    content = safe_files.read_file(task.params["receipt"], 1024 * 1024)
    receipt = DepositReceipt.verify(content, certificate)

    group_hash = deposits.hash_group(receipt.group)
    stored_receipts = numbered.read(task.vault, paths.deposit_receipt, [group_hash])[group_hash]
    is_new = content not in stored_receipts
    survey = read_survey(task.vault, task.params["recovery_groups"])
    if not survey.keys:
        raise OptionError("vault: contains no records; specify the vault that the deposit was written from")

    if is_new and not task.check_mode:
        # Write the event first, as for an approval.
        detail = f"group {receipt.group}: {receipt.keys} keys, deposited {receipt.deposited}, digest {receipt.digest}"
        task.log.write("deposit", "success", detail=f"receipt of {detail}")
        numbered.add(task.vault, paths.deposit_receipt, {group_hash: lambda _number: content})

    deposit = deposits.read(task.vault, receipt)
    return {
        "changed": is_new,
        "group": receipt.group,
        "deposited": receipt.deposited,
        "key_count": receipt.keys,
        "results": list_keys_not_current(survey, deposit),
    }


def list_keys_not_current(survey: Survey, deposit: deposits.Deposit) -> list[protocol.Row]:
    """Return a result entry for each key that is absent, outdated or unusable in an escrow agency's archive copy.

    ``deposit`` describes that copy, and ``survey`` all archived keys. Only keys that were archived to the agency's
    recovery group count.
    """
    rows = []
    for key_id, assessed in survey.keys.items():
        states = assess(assessed.key, survey.roster, [deposit]).deposits
        state = states.get(deposit.group, CURRENT)
        if state == CURRENT:
            continue

        latest = assessed.key.revisions[-1]
        row = protocol.Row(
            key_id=key_id,
            key_owner=latest.key_owner,
            host=latest.host,
            key=latest.place,
            archived=latest.created,
            state=state,
        )
        rows.append(row)
    return rows
