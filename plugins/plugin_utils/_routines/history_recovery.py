# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Request or recover the keys of people's histories, owner by owner. One owner's failure stops no other."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import partial

from ...module_utils._errors import QuorumNotReached
from ...module_utils._protocol._people_keys import HistoryRequest, HistoryResult
from ...module_utils._protocol.common import ErrorRow, TaskResult
from .._ansible.variable_scope import VariableScope
from .._tasks.key_recovery import write_joint_letters
from .run import Run, Stopped

#: By option of recovery_request.
_REQUESTER_VARIABLES = {
    "signing_key": "keyops_requester_key",
    "signing_certificate": "keyops_requester_certificate",
    "signing_key_passphrase": "keyops_requester_passphrase",
    "signing_key_pin": "keyops_requester_pin",
}
_KEY_URI = re.compile("[A-Za-z0-9]+:")
#: No module gets the option ``policy``: a policy never stands between a quorum and its data.
_COMMON = ("state_dir",)


def request_or_recover(run: Run, histories: Sequence[HistoryRequest]) -> list[HistoryResult]:
    """Create each recovery request unless it is open, and otherwise recover its keys if the agents have approved."""
    requester = _prepare_requester(run)
    letters = {"letters": True, **_evaluate(run, {"letters_dir": "keyops_letters_dir"})}
    results = []
    for history in histories:
        options = {
            "keys": history["wanted"],
            "key_owner": history["key_owner"],
            "reason": history["reason"],
            "expires_in": history["expires_in"],
        }
        request = run.call("recovery_request", {**options, **requester, **letters}, "restorer", _COMMON)
        recovery = None
        if request.get("request_id") and not request.get("changed") and not request.get("failed"):
            destination = {"request_id": request["request_id"], "into": {"folder": history["folder"]}}
            recovery = run.call("key_recovery", {**destination, **letters}, "restorer", _COMMON)
        results.append(_build_result(history, request, recovery))

    waiting = [result for result in results if result["awaits_agents"] and result["request_id"]]
    if len({result["person"] for result in waiting}) > 1:
        _join_letters(run, waiting, {**letters, "into": {"folder": histories[0]["folder"]}})
    return results


def _join_letters(run: Run, waiting: Sequence[HistoryResult], options: Mapping[str, object]) -> None:
    """Write the joint letters, and note them in the results. After an error, the single letters still serve."""
    request_ids = [result["request_id"] for result in waiting]
    write = partial(write_joint_letters, request_ids)
    # The module only supplies its vault and its directory for letters.
    written = run.call("key_recovery", {**options, "request_id": request_ids[0]}, "restorer", _COMMON, entry=write)
    if written.get("failed"):
        run.warn(f"the agents get one letter for each request, because no joint letter was written: {written['msg']}")
        return
    for result in waiting:
        if result["request_id"] in written["joined"]:
            result["is_joined"] = True
            result["letter_lines"] = written["lines"]


def _build_result(history: HistoryRequest, request: TaskResult, recovery: TaskResult | None) -> HistoryResult:
    last = recovery or request
    error = None
    if last.get("failed"):
        error = ErrorRow({"class": last.get("error_class", "HostError"), "message": last["msg"]})
    return HistoryResult(
        person=history["person"],
        key_owner=history["key_owner"],
        request_id=request.get("request_id") or "",
        letter_lines=request.get("letter_lines", []),
        is_joined=False,
        awaits_agents=error["class"] == QuorumNotReached.__name__ if error else recovery is None,
        error=error,
    )


def _prepare_requester(run: Run) -> dict[str, str]:
    """Ensure a key and a certificate as the role recovery does, and return the options that sign a request."""
    state_dir = run.get_common_option("state_dir") or "/var/lib/keyops"
    options = _evaluate(run, _REQUESTER_VARIABLES)
    path = options.setdefault("signing_key", f"{state_dir}/requester.key")
    certificate = options.setdefault("signing_certificate", f"{state_dir}/requester.pem")
    if _KEY_URI.match(path) or not certificate.startswith("/"):  # the user manages those
        return options

    key = {"key": path}
    if "signing_key_passphrase" in options:
        key["passphrase"] = options["signing_key_passphrase"]
    found = _require_success(run.remember(lambda: run.play.stat(path)))
    if not found["stat"]["exists"]:
        item = {**key, "usage": "signature", "algorithm": "ec-p256"}
        _require_success(run.call("private_key", {"keys": [item]}, common=_COMMON))
    subject = {"certificate": certificate, "name": f"{run.play.host} recovery"}
    certified = _require_success(run.call("requester_certificate", {**key, **subject}, common=()))
    # Check mode does not write a new certificate to the file.
    return {**options, "signing_certificate": certified["results"][0].get("predicted") or certificate}


def _require_success(result: TaskResult) -> TaskResult:
    if result.get("failed"):
        raise Stopped(result)
    return result


def _evaluate(run: Run, variables: Mapping[str, str]) -> dict[str, str]:
    """Return, by option, the values of those variables that are not empty."""
    scope = VariableScope(run.play.templar, run.play.variables)
    values = {option: scope.read(variable) for option, variable in variables.items()}
    return {option: str(value) for option, value in values.items() if value not in (None, "")}
