# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Batch the host calls of rotated_keys, and notice when another run has changed a key between two of them.

A module's options travel with its step. Inspections for later steps are attached to earlier calls, so that each call
that changes the host also returns the facts for the next decision. Writes whose outcome can be predicted
wait for the next call (deferred_writes.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OPTION_BY_MODULE
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    csr,
    key_archive,
    key_certificate,
    provisioned_keys,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.rotated_keys import (
    BATCH,
    BatchReply,
    BatchRequest,
    DeferredStep,
    KeyStep,
    WatchedKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    AnyHostReply,
    HostFailed,
    HostReply,
    SendStep,
    explain_malformed_reply,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning.host_pass import convert_reply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation import deferred_writes, rotation_rows

#: The options that only the controller needs.
_CONTROLLER_OPTIONS = ("keys", "exports", "previous", "recovery_groups")


class Overtaken(Exception):
    """Another process has changed these keys since this run last saw them. The call has changed nothing.

    Without keys, deferred writes did not go as predicted, and the call has run nothing after them.
    """

    def __init__(self, keys: Sequence[str]) -> None:
        """Keep the key references."""
        super().__init__()
        self.keys = keys


@dataclass(frozen=True)
class _Attachment:
    """An inspection, and the calls to which it is attached.

    Attributes:
        after: The module whose steps it follows; None for any.
        is_stable: Later calls do not change what it reports, so it runs only once.
    """

    step: KeyStep
    after: str | None
    is_stable: bool


def build_step(
    module: str, step: str | None, keys: Sequence[Any], relay: object = None, predict: bool = False
) -> KeyStep:
    """Return one step of a module for these items of its option ``keys``."""
    return KeyStep(module=module, step=step, relay=relay, predict=predict, options={"keys": list(keys)})


class RotationCalls:
    """The calls to one host during one task.

    Attributes:
        fingerprints: By key reference, the digest of the key's files after the last call that watched it.
        warnings: The warnings of the calls themselves.
    """

    def __init__(self, send: SendStep, read_archive_settings: Callable[[], Mapping[str, Any]]) -> None:
        """Start batching calls.

        Args:
            send: Runs one call on the host.
            read_archive_settings: Returns the options of key_archive other than its keys. Most tasks need none.
        """
        self.fingerprints: dict[str, str] = {}
        self.warnings: list[str] = []
        self._send = send
        self._read_archive_settings = read_archive_settings
        self._watched: list[KeyItem] = []
        self._attachments: dict[str, _Attachment] = {}
        self._inspections: dict[str, provisioned_keys.ModuleReply] = {}
        self._deferred: list[DeferredStep] = []
        self._deferred_keys: list[KeyItem] = []
        self._has_deferred = False

    def has_deferred_writes(self) -> bool:
        """Return whether writes wait for the next call."""
        return bool(self._deferred)

    def allow_deferring(self) -> None:
        """Let the certificates of the watched keys wait for the next call, at most once in a task.

        The inspection ``keys`` must be attached. Taking ``sealed`` ends the permission.
        """
        if not self._has_deferred:
            self.attach("sealed", self._attachments["keys"].step, after="key_archive")

    def flush(self) -> None:
        """Send the deferred writes, unless a call has taken them along."""
        if self._deferred:
            self._run([])

    def watch(self, items: Iterable[KeyItem]) -> None:
        """Make the next calls raise Overtaken if another process changes one of these keys."""
        self._watched = list(items)

    def attach(self, name: str, step: KeyStep, after: str | None = None, is_stable: bool = False) -> None:
        """Run an inspection with the next calls, or only with those that run a step of the module ``after``."""
        self._attachments[name] = _Attachment(step, after, is_stable)
        self._inspections.pop(name, None)

    def take(self, name: str) -> AnyHostReply | HostFailed | None:
        """End an attachment, and return its reply or failure; None if it has not run, or is out of date."""
        self._attachments.pop(name, None)
        answer = self._inspections.pop(name, None)
        if answer is None:
            return None
        if answer.get("failed"):
            return HostFailed(dict(answer))
        return convert_reply(answer, [])

    def take_reply(self, name: str) -> AnyHostReply | None:
        """End an attachment, and return its reply. Without one, the caller repeats the step and so gets any error."""
        reply = self.take(name)
        return reply if isinstance(reply, HostReply) else None

    def bind(self, module: str, items: Sequence[Any]) -> SendStep:
        """Return a function that runs a step of this module for these keys, and returns the host's reply."""
        return partial(self._run_step, module, keys=items)

    def send_pass(
        self, step: str | None, relay: Any = None, predicting: bool = False, **option_overrides: Any
    ) -> AnyHostReply:
        """Run a batch of provisioned_keys (host_pass.py), whose lists of keys are the ``option_overrides``."""
        request: provisioned_keys.BatchRequest = relay
        steps = []
        for module_step in request["steps"]:
            keys = option_overrides[KEYS_OPTION_BY_MODULE[module_step["module"]]]
            steps.append(KeyStep(**module_step, options={"keys": keys}))
        replies = self._defer(steps) or self._run(steps)
        return HostReply(False, [], provisioned_keys.BatchReply(replies=replies), {})

    def _defer(self, steps: Sequence[KeyStep]) -> list[provisioned_keys.ModuleReply]:
        """Keep a batch's writes for the next call, and return their predicted replies; none if they must run now."""
        writes = deferred_writes.select_writes(steps)
        before = self.take_reply("sealed") if writes else None
        if before is None:
            return []
        rotation_rows.check_unverified_rows(self._watched, before)
        prediction = deferred_writes.predict(writes, self._attachments["keys"].step, before)
        if prediction is None:
            return []
        self._deferred = prediction.steps
        self._deferred_keys = self._watched
        self._has_deferred = True
        self._inspections["keys"] = prediction.inspection
        return prediction.replies

    def _run_step(
        self, module: str, step: str | None, relay: Any = None, predicting: bool = False, **option_overrides: Any
    ) -> AnyHostReply:
        (answer,) = self._run([build_step(module, step, option_overrides["keys"], relay, predicting)])
        if answer.get("failed"):
            raise HostFailed(dict(answer))
        return convert_reply(answer, [])

    def _run(self, steps: Sequence[KeyStep]) -> list[provisioned_keys.ModuleReply]:
        """Run steps and the attached inspections in one call, and return the steps' replies up to the first failure.

        Raises:
            Overtaken: None of ``steps`` has run, and the deferred writes are no longer kept.
        """
        attached = self._select_attachments(steps)
        request = BatchRequest(
            watched=self._list_watched(steps),
            deferred=[{**deferred, "step": self._complete(deferred["step"])} for deferred in self._deferred],
            steps=[self._complete(step) for step in steps],
            inspections=[self._complete(self._attachments[name].step) for name in attached],
        )
        self._deferred = []
        self._deferred_keys = []
        batch: HostReply[BatchReply, None] = self._send(
            BATCH.name, request, False, **dict.fromkeys(_CONTROLLER_OPTIONS)
        )
        self.warnings += batch.warnings
        reply = batch.relay
        with explain_malformed_reply("its keys"):
            if not set(reply["overtaken"]) <= {key["key"] for key in request["watched"]}:
                raise FormatError("an overtaken key is not of this task")
        if reply["overtaken"]:
            self._watched = [item for item in self._watched if item["key"] not in reply["overtaken"]]
            raise Overtaken(reply["overtaken"])

        self.fingerprints.update(reply["fingerprints"])
        if request["deferred"] and reply["mispredicted"]:
            raise Overtaken([])
        self._inspections.update(zip(attached, reply["inspections"]))
        return reply["replies"]

    def _select_attachments(self, steps: Sequence[KeyStep]) -> list[str]:
        """Return the names of the inspections that follow these steps, and discard the replies that they outdate."""
        # A batch of provisioned_keys may begin with queued writes, and continues with inspections after its own step.
        queued_count = sum(step["step"] in (key_archive.RECEIPT.name, csr.WRITE_DRAFTS.name) for step in steps)
        leading_modules = {step["module"] for step in steps[: queued_count + 1]}
        selected = []
        for name, attachment in self._attachments.items():
            if attachment.is_stable and name in self._inspections:
                continue
            self._inspections.pop(name, None)
            if attachment.after is None or attachment.after in leading_modules:
                selected.append(name)
        return selected

    def _list_watched(self, steps: Sequence[KeyStep]) -> list[WatchedKey]:
        """Return the keys to compare. ACME challenges are withdrawn whatever has happened to their keys."""
        if any(step["step"] == key_certificate.WITHDRAW.name for step in steps):
            return []
        watched = []
        items = {item["key"]: item for item in (*self._deferred_keys, *self._watched)}
        for item in items.values():
            watched.append(
                WatchedKey(
                    key=item["key"],
                    certificate=item["certificate"],
                    request=item["request"],
                    rotation_dir=item["rotation_dir"],
                    fingerprint=self.fingerprints.get(item["key"]),
                )
            )
        return watched

    def _complete(self, step: KeyStep) -> KeyStep:
        """Return a step with all the options that its flow needs. An issuer may have secrets, and is never sent."""
        options = dict(step["options"])
        if step["module"] == "key_archive":
            options = {**self._read_archive_settings(), **options}
        elif step["module"] == "key_certificate":
            options["keys"] = [{**item, "issuer": None} for item in options["keys"]]
        return {**step, "options": options}
