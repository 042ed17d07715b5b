# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Request or recover the keys of people's histories, owner by owner. One owner's failure stops no other."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING

from ....module_utils._base.errors import OptionError, QuorumNotReached, VaultForbidden
from ....module_utils._base.messages import Message
from ....module_utils._protocol._people_keys import HistoryRequest, HistoryResult
from ..._ansible.module_calls import CallResult
from ..._state.ledger.history_requests import Needed
from ..._tasks.key_recovery import withdraw_history_letters, write_joint_letters
from ..._workflows.letters.request_letters import APPROVED
from ..errands import calls
from .run import Run, Stopped, require_success

if TYPE_CHECKING:
    from ..._oversight.report.registered import RecoveryResult, RequestResult

#: By option of recovery_request.
_REQUESTER_VARIABLES = {
    "signing_key": "keyops_requester_key",
    "signing_certificate": "keyops_requester_certificate",
    "signing_key_passphrase": "keyops_requester_passphrase",
    "signing_key_pin": "keyops_requester_pin",
}
_OPTIONAL_VARIABLES = ("keyops_requester_passphrase", "keyops_requester_pin", "keyops_letters_dir")
_KEY_URI = re.compile("[A-Za-z0-9]+:")


def request_or_recover(run: Run, histories: Sequence[HistoryRequest]) -> list[HistoryResult]:
    """Create each recovery request unless it is open, and otherwise recover its keys if the agents have approved."""
    requester = _prepare_requester(run)
    letters_dir = run.read_options({"letters_dir": "keyops_letters_dir"}, _OPTIONAL_VARIABLES)
    results = []
    for history in histories:
        options = calls.RequestOptions(
            keys=history["wanted"],
            key_owner=history["key_owner"],
            reason=history["reason"],
            expires_in=history["expires_in"],
            letters=True,
        )
        request = run.call(calls.REQUEST, options, "restorer", {**requester, **letters_dir})
        request_id = request.values.get("request_id")
        recovery = None
        # A merge restores approvals without their request, so one that was just stored may already have them.
        may_be_approved = not request.changed or APPROVED in request.values.get("letter_lines", ())
        if request_id and may_be_approved and not request.failure:
            recovery = run.call(calls.RECOVER, _describe_recovery(request_id, history), "restorer", letters_dir)
        results.append(_build_result(history, request, recovery))

    waiting = [result for result in results if result["awaits_agents"] and result["request_id"]]
    if len({result["person"] for result in waiting}) > 1:
        _join_letters(run, waiting, _describe_recovery(waiting[0]["request_id"], histories[0]), letters_dir)
    return results


def withdraw_letters(run: Run, needed: Needed) -> None:
    """Withdraw the letters that these histories no longer need. A run without the duty restorer leaves them."""
    try:
        letters_dir = run.read_options({"letters_dir": "keyops_letters_dir"}, _OPTIONAL_VARIABLES)
    except OptionError as error:  # a nightly job needs that variable for nothing else
        run.report(
            Message(
                "order-letters-not-withdrawn", f"letters of a withdrawn order may be open: {error.cause}", error.remedy
            )
        )
        return
    # The module only supplies its vault and its directory for letters.
    options = calls.LetterOptions(request_id="")
    withdraw = partial(withdraw_history_letters, needed)
    failure = run.call(calls.WITHDRAW_LETTERS, options, "restorer", letters_dir, entry=withdraw).failure
    if failure and failure.error_class not in (OptionError.__name__, VaultForbidden.__name__):
        cause = f"letters of a withdrawn order may be open: {failure.message}"
        run.report(Message("order-letters-not-withdrawn", cause, failure.remedy))


def _describe_recovery(request_id: str, history: HistoryRequest) -> calls.RecoveryOptions:
    return calls.RecoveryOptions(request_id=request_id, into={"folder": history["folder"]}, letters=True)


def _join_letters(
    run: Run, waiting: Sequence[HistoryResult], options: calls.RecoveryOptions, letters_dir: Mapping[str, str]
) -> None:
    """Write the joint letters, and note them in the results. After an error, the single letters still serve."""
    write = partial(write_joint_letters, [result["request_id"] for result in waiting])
    # The module only supplies its vault and its directory for letters.
    written = run.call(calls.JOIN_LETTERS, options, "restorer", letters_dir, entry=write)
    if written.failure:
        cause = "the agents get one letter for each request, because no joint letter was written"
        run.report(Message("no-joint-letter", f"{cause}: {written.failure.message}", written.failure.remedy))
        return
    for result in waiting:
        if result["request_id"] in written.values["joined"]:
            result["is_joined"] = True
            result["letter_lines"] = written.values["lines"]


def _build_result(
    history: HistoryRequest, request: CallResult[RequestResult], recovery: CallResult[RecoveryResult] | None
) -> HistoryResult:
    failure = recovery.failure if recovery else request.failure
    return HistoryResult(
        person=history["person"],
        key_owner=history["key_owner"],
        request_id=request.values.get("request_id") or "",
        letter_lines=request.values.get("letter_lines", []),
        is_joined=False,
        awaits_agents=failure.error_class == QuorumNotReached.__name__ if failure else recovery is None,
        error=failure.build_row() if failure else None,
    )


def _prepare_requester(run: Run) -> dict[str, str]:
    """Ensure a key and a certificate as the role recovery does, and return the options that sign a request."""
    state_dir = run.get_common_option("state_dir") or "/var/lib/keyops"
    options = run.read_options(_REQUESTER_VARIABLES, _OPTIONAL_VARIABLES)
    path = options.setdefault("signing_key", f"{state_dir}/requester.key")
    certificate = options.setdefault("signing_certificate", f"{state_dir}/requester.pem")
    if _KEY_URI.match(path) or not certificate.startswith("/"):  # the user manages those
        return options

    key = {"key": path}
    if "signing_key_passphrase" in options:
        key["passphrase"] = options["signing_key_passphrase"]
    found = run.remember(lambda: run.play.stat(path))
    if found.get("failed"):
        raise Stopped(found)
    if not found["stat"]["exists"]:
        item = {**key, "usage": "signature", "algorithm": "ec-p256"}
        require_success(run.call(calls.GENERATE_REQUESTER, calls.KeysOptions(keys=[item])))
    subject = calls.RequesterOptions(certificate=certificate, name=f"{run.play.host} recovery")
    certified = require_success(run.call(calls.CERTIFY_REQUESTER, subject, settings=key))
    # Check mode does not write a new certificate to the file.
    return {**options, "signing_certificate": certified["results"][0].get("predicted") or certificate}
