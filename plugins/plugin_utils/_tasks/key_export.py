# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_export.

1. The policy says which signing usages may go into tokens: the rule ``export`` of a usage, and of no other. What it
   says of other usages is refused here, when the host has told them.
2. With a vault: keys of the signing register go nowhere but where the policy lets them, and frozen or
   banned keys nowhere.
3. The host exports, and says which of its exports the vault does not know yet: on every run, since a kill may have
   come between.
4. One event for these, and one for every refusal. A message with a generated password comes back as ciphertext for its
   owner, and goes into the vault; then the host forgets it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    FrozenRefused,
    OptionError,
    PolicyRefused,
    UsageConflictRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import USAGES
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_export as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.eligibility import judge_against_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    HostReply,
    add_warnings,
    checked_form,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    freezes,
    host_claims,
    signing_register,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states

if TYPE_CHECKING:  # few owners have a post-quantum key
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient

VERSION = "keyops-delivery/1"
LAYERED_VERSION = "keyops-delivery/2"
_SIGNING = signing_register.SIGNING_USAGES
_UNTOLD = {"dest": str, "format": str, "key_ids": list, "digest": str, "message": str}
_FACTS = {"dest": str, "format": str, "key_id": str, "usage": str}
#: Characters of a path.
_LONGEST = 4096


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The whole process; returns the task's result."""
    for item in task.params["exports"]:
        password_to = item["password_to"]
        if password_to and password_to.get("vault") and (task.vault is None or not task.params["key_owner"]):
            raise OptionError("password_to.vault: it needs vault: and key_owner:")
    layers = _read_layers(task.params["exports"])
    rules = _read_rules(task)
    signing = [
        usage for usage in _SIGNING if usage in rules and rules[usage].enforced and rules[usage].value == "token"
    ]
    request = protocol.ExportRequest(signing=signing)
    if task.vault is None:
        warnings = _judge(task, rules, signing) if rules else []
        return add_warnings(task.call(protocol.EXPORT, request).raw, warnings)
    if not task.check_mode:
        task.vault.require_writable()
    with task.log.refusals_recorded("export", []):
        warnings = _judge(task, rules, signing)  # 1, 2
        reply = task.call(protocol.EXPORT, request)  # 3
    result = add_warnings(reply.raw, warnings)
    if not task.check_mode:
        _tell(task, _check(reply), result, layers)  # 4
    return result


def _read_rules(task: ControllerTask[protocol.Options]) -> dict[str, Any]:
    """The rule ``export`` of each usage for which the policy has one."""
    if task.policy is None:
        return {}
    # Here, so that a play without a policy loads none of it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_loading

    policy = policy_loading.load_policy(task.policy)
    named = {usage: policy.rule_for(usage).get("export") for usage in USAGES}
    return {usage: rule for usage, rule in named.items() if rule is not None}


def _judge(task: ControllerTask[protocol.Options], rules: dict[str, Any], signing: list[str]) -> list[str]:
    """Warnings; raises the refusal of the first key that the policy or the vault does not let out."""
    rows = _read_facts(task.call(protocol.FACTS, protocol.ExportRequest(signing=signing)))
    warnings = [text for row in rows for text in _list_advised_against(rules.get(row["usage"] or ""), row)]
    if task.vault is None:
        return warnings
    key_ids = sorted({row["key_id"] for row in rows})
    host_states.require_in_service(task.vault, task.host)
    banned = bans.find(task.vault, key_ids)
    bans.refuse(task.vault, {f"a key for {row['dest']}": row["key_id"] for row in rows if row["key_id"] in banned})
    registered = signing_register.usages_of(task.vault, key_ids)
    frozen = freezes.find_frozen(task.vault, key_ids)
    for row in rows:
        if row["key_id"] in frozen:
            raise FrozenRefused(f"key {row['key_id'][:16]}... is frozen: {frozen[row['key_id']].reason}")
        if row["usage"] not in signing:
            judge_against_vault(row["key_id"], row["key_id"] in registered, None)
        elif registered.get(row["key_id"], row["usage"]) != row["usage"]:
            raise UsageConflictRefused(
                f"key {row['key_id'][:16]}...: the host says {row['usage']}, and the vault's signing register "
                f"{registered[row['key_id']] or 'has an entry not signed by the key'}; it is not exported"
            )
    return warnings


def _list_advised_against(rule: Any, row: protocol.FactsRow) -> list[str]:
    """What the rule of a key's usage only advises against; raises PolicyRefused for what it forbids."""
    if rule is None or rule.value == "allowed" or (rule.value == "token" and row["format"] == "token"):
        return []
    allowed = "must not be exported" if rule.value == "never" else "may be exported only into a token"
    message = (
        f"{row['dest']}: a key of this usage {allowed} (rule usages.{row['usage']}.export: "
        f"{rule.value}; set by {rule.origin}; source: {rule.source})"
    )
    if rule.enforced:
        raise PolicyRefused(f"refused by the policy, and nothing was changed: {message}")
    return [message]


def _read_facts(reply: HostReply[None, protocol.FactsRow]) -> list[protocol.FactsRow]:
    """What the host says of its keys; a key may have no usage.

    Raises:
        FormatError: it has another form.
    """
    with checked_form("its keys"):
        for row in reply.results:
            usage = {"usage": ""} if isinstance(row, dict) and row.get("usage", "") is None else {}
            canonical.check_fields({**row, **usage} if usage else row, _FACTS, "a key")
            check_digest(row["key_id"])
    return list(reply.results)


def _check(reply: HostReply[protocol.ExportReply, protocol.Row]) -> list[protocol.UnrecordedExport]:
    """What the host says of its exports, as far as it has its form: it goes into a log that others read.

    Raises:
        FormatError: it has another.
    """
    with checked_form("its exports"):
        canonical.check_fields(reply.relay, {"untold": list}, "the reply")
        if not all(isinstance(row, dict) and isinstance(row.get("dest"), str) for row in reply.results):
            raise FormatError("a row of results has no dest")
        for export in reply.relay["untold"]:
            canonical.check_fields(export, _UNTOLD, "an export")
            canonical.decode(export["message"])
            for key_id in export["key_ids"]:
                check_digest(key_id)
            if len(export["dest"]) > _LONGEST or len(export["format"]) > _LONGEST:
                raise FormatError("an export's destination is longer than any")
    return list(reply.relay["untold"])


def _read_layers(exports: Iterable[protocol.ExportItem]) -> dict[str, KemRecipient]:
    """By destination, whom the post-quantum layer of the message with its password is for."""
    recipients = {}
    for item in exports:
        password_to = item["password_to"]
        text = password_to.get("post_quantum_certificate") if password_to else None
        if text:
            where = f"{item['dest']}: password_to.post_quantum_certificate"
            recipients[item["dest"]] = stored_shares.read_recipient(text, where, times.now())
    return recipients


def _tell(
    task: ControllerTask[protocol.Options],
    untold: list[protocol.UnrecordedExport],
    result: TaskResult,
    layers: Mapping[str, KemRecipient],
) -> None:
    """Write the events, put messages with passwords into the vault, and have the host note that.

    What an ended run left untold is among them, so there is an event too many at most, and never an export without one.
    """
    if not untold:
        return
    owner = task.params["key_owner"] or ""
    messages = [export for export in untold if export["message"]]
    if messages and not owner:
        raise OptionError(
            "key_owner: is required, because the password of an earlier export has yet to be stored in the vault"
        )
    detail = f"key owner {owner}" if owner else ""
    keys = [(key_id, f"{export['format']} {export['dest']}") for export in untold for key_id in export["key_ids"]]
    task.log.write("export", "success", host_claims.list_event_keys(task.vault, task.host, keys), detail)
    if messages:
        keys = [(key_id, f"password of {export['dest']}") for export in messages for key_id in export["key_ids"]]
        task.log.write("deliver", "success", host_claims.list_event_keys(task.vault, task.host, keys), detail)
        task.vault.create({_make_path(owner, each): _make_object(task, owner, each, layers) for each in messages})
    destinations = list(dict.fromkeys(export["dest"] for export in untold))
    task.call(protocol.CLOSE, protocol.CloseRequest(told=destinations))
    result["changed"] = True
    names = {export["dest"]: _make_path(owner, export) for export in messages}
    rows: list[protocol.Row] = result["results"]
    for row in rows:
        if row["dest"] in names:
            row["password_object"] = names[row["dest"]]


def _make_path(owner: str, export: protocol.UnrecordedExport) -> str:
    return paths.delivery(
        canonical.hash_bytes(owner.encode("utf-8")), canonical.hash_bytes(canonical.decode(export["message"]))
    )


def _make_object(
    task: ControllerTask[protocol.Options],
    owner: str,
    export: protocol.UnrecordedExport,
    layers: Mapping[str, KemRecipient],
) -> bytes:
    facts = {
        "dest": export["dest"],
        "digest": export["digest"],
        "key_ids": export["key_ids"],
        "message": export["message"],
    }
    facts.update(key_owner=owner, host=task.host, created=times.write_time(times.now()), format=VERSION)
    if export["dest"] in layers:
        # Not at the top: few owners have such a key.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer

        message = post_quantum_layer.add_layer(canonical.decode(export["message"]), layers[export["dest"]])
        facts.update(format=LAYERED_VERSION, message=canonical.encode(message))
    return canonical.dumps(facts)
