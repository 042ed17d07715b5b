# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of hsm_token. With ``protected_keys``, it decides which tokens ``reinitialize`` may erase.

1. The host lists the keys of these tokens.
2. A token is kept, with a warning, if it holds a protected key, or one that any host is known to have on a token.
3. No key is erased on the word of a vault that is known to be rolled back or migrated.
4. The host erases the other tokens, unless they have received a key since. It initializes no new token in place of one
   on which it should have keys, because that one's store may only be unmounted.
5. If a token has failed, the task fails after the others are done.
"""

from __future__ import annotations

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.locations import spellings
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._protocol import hsm_token as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import Failure
from .._ansible.host_reply import KeysFailed, explain_malformed_reply
from .._lifecycle.removal.token_removal import format_hosts
from .._state.ledger import holders, holdings, location_notes
from .._state.ledger.key_evidence import KeyEvidence
from .._state.vault.contract import Vault

_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task) -> TaskResult:
    """Initialize tokens and set their PINs."""
    inspected = task.call(protocol.INSPECT, None).results if _is_guarded(task.params) else []  # 1
    erasable = {}
    for contents in inspected:
        reason = _find_reason_to_keep(task, contents)  # 2
        if reason:
            messages.report(_explain_keeping(contents, reason))
            continue
        _require_current_vault(task, contents)  # 3
        erasable[contents["uri"]] = contents["key_ids"]

    request = protocol.ApplyRequest(erasable=erasable, expected=_list_expected_tokens(task))
    return _require_no_failures(task.call(protocol.APPLY, request).raw)  # 4, 5


def _require_no_failures(result: TaskResult) -> TaskResult:
    """Return the host's result, or raise KeysFailed with it if it has ``failed_tokens``."""
    if not result.get("failed_tokens"):
        return result
    errors = result["failed_tokens"]
    with explain_malformed_reply("its failed tokens"):
        if not isinstance(errors, dict) or not all(map(_is_error_row, errors.values())):
            raise FormatError("they are not errors")
    failure = Failure.of_keys(errors).build_result()
    raise KeysFailed({**result, **failure, "msg": escape_controls(failure["msg"])})


def _is_error_row(value: object) -> bool:
    return isinstance(value, dict) and isinstance(value.get("class"), str) and isinstance(value.get("message"), str)


def _list_expected_tokens(task: _Task) -> list[str]:
    """Return the URIs of the tokens on which the host should have a key whose item lacks ``lost: replace``."""
    if task.vault is None:
        return []
    declared = task.list_declared_keys(["lost"])
    given_up = {item.location.identity_in_use for item in declared if item.options.get("lost") == "replace"}
    expected = location_notes.find_expected(task.vault, task.host)
    known = map(KeyLocation.parse, holdings.list_key_locations(task.vault, task.host, expected))
    stores = {location.store_identity for location in known if location.identity_in_use not in given_up}
    return [item["uri"] for item in task.params["tokens"] if KeyLocation.parse(item["uri"]).store_identity in stores]


def _is_guarded(params: protocol.Options) -> bool:
    """Return whether the task would erase a token, and must first find out whether it is in use."""
    return params["protected_keys"] is not None and any(item["reinitialize"] for item in params["tokens"])


def _find_reason_to_keep(task: _Task, contents: protocol.Contents) -> str | None:
    """Return why a token must not be erased, or None."""
    if contents["held"]:
        return f"it holds the declared key {contents['held'][0]}"
    if task.vault is None:
        return None

    with explain_malformed_reply("the keys of a token"):
        key_ids = [check_digest(key_id) for key_id in contents["key_ids"]]
    for key_id, hosts in holders.find_token_users(KeyEvidence(task.vault, key_ids), task.hosts).items():
        if hosts:
            return f"its key {key_id[:16]}... is in use on {format_hosts(hosts)}"

    if not contents["is_complete"]:  # some tokens list no key without a login
        recorded = holdings.find_token_keys(task.vault, task.host).current
        for location, stored in spellings.match(contents["declared"], recorded).items():
            if recorded[stored]:
                return f"it cannot be listed without its user PIN, and has held the declared key {location}"
    return None


def _require_current_vault(task: _Task, contents: protocol.Contents) -> None:
    """Raise VaultRolledBack or VaultMoved if a token may hold keys, and the vault may lack their users."""
    if task.vault is None or (contents["is_complete"] and not contents["key_ids"]):
        return
    # Imported here: few runs erase a token, and it would add about 100 ms to each.
    from .._lifecycle.removal import removal_check

    stale = removal_check.find_stale_vault_error(task.vault)
    if stale:
        cause = f"{escape_controls(contents['uri'])} is not erased, since its keys may be in use: {stale.cause}"
        raise type(stale)(cause, stale.remedy)


def _explain_keeping(contents: protocol.Contents, reason: str) -> Message:
    cause = escape_controls(f"{contents['uri']} is not erased, because {reason}")
    remedy = offer("Remove reinitialize and destroy_objects from its item", "correct") + (
        ". To erase it despite its keys, run the module hsm_token in a task of your own, without protected_keys"
    )
    return Message("token-not-erased", cause, remedy, place=escape_controls(contents["uri"]))
