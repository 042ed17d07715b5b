# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of provisioned_keys: private_key, key_archive and csr, one after the other.

Each works as it does alone, but calls the host through ``_Host``. That makes with each call those that come next, and
keeps their answers: a host that has all its keys is called once, and one that gets new keys three times.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyLost, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OF
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed, HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import key_archive, lost_keys, places
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import csr
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys import private_key

#: The modules in their order, the member of the result that each has, and its process.
_STAGES: tuple[tuple[str, str, Callable[[ControllerTask], dict]], ...] = (
    ("private_key", "generated", private_key.run),
    ("key_archive", "archived", key_archive.run),
    ("csr", "requested", csr.run),
)


def run(task: ControllerTask) -> dict:
    """The whole process; returns the task's result.

    Raises:
        HostFailed: with what was done before. After ``KeyLost`` the other keys are done first.
    """
    if task.params["archive"] and task.vault is None:
        raise OptionError(
            "vault: is missing, and there are keys to archive; for the embedded one give vault: {backend: sqlite, "
            "path: /path/to/vault.db} (keyops_vault of the roles)"
        )
    if task.params["archive"]:
        key_archive.read_groups(task.params)  # no key is made that nobody could archive
    if task.vault is not None:
        task = replace(task, expected=places.find_expected(task.vault, task.host))
    host = _Host(task)
    done: dict[str, dict] = {}
    missing: set[str] = set()
    for module, name, process in _STAGES:
        items = task.params[KEYS_OF[module]]
        if module == "csr":
            items = [item for item in items if item["key"] not in missing]
        done[name] = _carry_out(process, _make_part(task, host, module, items)) if items else _SKIPPED
        if done[name].get("failed") and done[name].get("error_class") != KeyLost.__name__:
            raise HostFailed(_combine(done, done[name]))
        missing |= {row["key"] for row in done[name].get("results", ()) if row.get("action") == "lost"}
        if done[name]["changed"] and not task.check_mode:
            task = replace(task, expected=None)
        if task.vault is not None and "lost_keys" in done[name]:
            receipted = {places.normalize(key): key_id for key, key_id in done[name]["lost_keys"].items()}
            task = replace(
                task,
                expected={**receipted, **lost_keys.find_belonging(task.vault, task.host, [], task.expected).expected},
            )
    lost = [result for result in done.values() if result.get("failed")]
    if lost:
        raise HostFailed(_combine(done, lost[0]))
    return _combine(done, {})


_SKIPPED = {"changed": False, "skipped": True}


def _make_part(task: ControllerTask, host: _Host, module: str, items: Sequence[dict]) -> ControllerTask:
    """The task of one module."""
    own = {name: value for name, value in task.params.items() if name not in KEYS_OF.values()}
    return replace(task, params={**own, "keys": items}, call=host.caller(module, items))


def _carry_out(process: Callable[[ControllerTask], dict], task: ControllerTask) -> dict:
    try:
        return process(task)
    except HostFailed as error:
        return {"changed": False, **error.result}
    except KeyopsError as error:
        return {"changed": False, "failed": True, "msg": str(error), "error_class": type(error).__name__}


def _combine(done: Mapping[str, dict], failure: Mapping) -> dict:
    """The task's result, with the message of the failure if there was one."""
    failed = {name: failure[name] for name in ("failed", "msg", "error_class") if name in failure}
    lists = {
        name: [item for result in done.values() for item in result.get(name) or ()] for name in ("diff", "warnings")
    }
    changed = any(result["changed"] for result in done.values())
    parts = {name: {each: value for each, value in done[name].items() if each != "diff"} for name in done}
    return {**failed, "changed": changed, **parts, **{name: items for name, items in lists.items() if items}}


class _Host:
    """The host of a task, and what it has answered in advance."""

    def __init__(self, task: ControllerTask) -> None:
        self._task = task
        self._answers: list[tuple[dict, HostReply]] = []

    def caller(self, module: str, items: Sequence[dict]) -> Callable[..., HostReply]:
        """``ControllerTask.call`` of one module, for these keys."""
        option = KEYS_OF[module]
        whole = len(items) == len(self._task.params[option])

        def call(step: str | None, relay: object = None, predicting: bool = False, **changed: list) -> HostReply:
            asked = {"module": module, "step": step, "relay": relay, "predict": False}
            keys = changed.get("keys", items)
            if changed or predicting or not whole:
                return self._call([asked], predicting, option, keys)
            known = next((answer for question, answer in self._answers if question == asked), None)
            return known or self._call([asked, *self._list_next(module, step, relay)], False, option, keys)

        return call

    def _call(self, calls: list[dict], predicting: bool, option: str, keys: Sequence[dict]) -> HostReply:
        """The answer to the first call; those to the others are kept until the host is called again."""
        # Only the keys that are needed: their passphrases go with them.
        needless: dict[str, Sequence[dict]] = {
            name: [] for module, name in KEYS_OF.items() if module not in {call["module"] for call in calls}
        }
        options = {**needless, option: keys}
        reply = self._task.call("calls", {"calls": calls}, predicting=predicting, **options)
        first, *others = reply.relay["replies"]
        if first.get("failed"):
            raise HostFailed(first)
        self._answers = [
            (
                {**call, "predict": False, "relay": None if call["module"] == "csr" else call["relay"]},
                _as_reply(answer, ()),
            )
            for call, answer in zip(calls[1:], others)
            if self._holds(call, answer)
        ]
        return _as_reply(first, reply.raw.get("warnings") or ())

    def _holds(self, call: dict, answer: dict) -> bool:
        """Whether the module would answer the same when it is called for good."""
        if answer.get("failed"):
            return False
        return not call["predict"] or self._task.check_mode or not (answer["changed"] or answer.get("warnings"))

    def _list_next(self, module: str, step: str | None, relay: Any) -> list[dict]:
        """What the modules behind this one ask first, unless there is something to do before."""
        calls = []
        if module == "private_key" and self._task.params["archive"]:
            keys = [item["key"] for item in self._task.params["archive"]]
            belongs = sorted(
                lost_keys.find_belonging(self._task.vault, self._task.host, keys, self._task.expected).named
            )
            calls.append({"module": "key_archive", "step": "facts", "relay": {"belongs": belongs}, "predict": False})
        if module != "csr" and step in (None, "facts", "receipt") and self._task.params["request"]:
            asks = "ask" if self._task.vault is not None else None
            calls.append({"module": "csr", "step": asks, "relay": None, "predict": True})
            if step == "receipt" and self._task.policy is None:
                # The vault has these archives: their keys may be certified at once. A policy is asked before.
                confirmed = {receipt["key_id"]: receipt["sealed_key"] for receipt in relay["receipts"]}
                calls[-1].update(relay={"confirmed": confirmed}, predict=False)
        return calls


def _as_reply(answer: Mapping, warnings: Sequence[str]) -> HostReply:
    raw = {name: value for name, value in answer.items() if name != "relay"}
    if warnings := [*(raw.get("warnings") or ()), *warnings]:
        raw["warnings"] = warnings
    return HostReply(bool(answer["changed"]), answer["results"], answer["relay"], raw)
