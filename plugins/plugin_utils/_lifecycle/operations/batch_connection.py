# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The connection of applied_keys, on which the steps of several operations share a call.

Nine tenths of a call is loading code, so a call ends only where the controller must act. It has up to three parts:

1. The queued writes, whose replies nobody needs.
2. The step that an operation calls.
3. The attached inspections, from which later operations plan without calls of their own.

The first call also inspects the host's disks. The messages of parts 1 and 2 are reported at once. Those of an
inspection stay in its reply, because it may be out of date before an operation uses it.

A call is not made at all if the host has already predicted that it would change nothing (``foresee``).
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError
from ....module_utils._protocol import key_archive, key_certificate, key_rotation, private_key
from ....module_utils._protocol.applied_keys import BATCH, HeldKey, Preparation, Reply, Request, WatchedKey
from ....module_utils._protocol.batch import BatchStep, StepReply
from ....module_utils._protocol.disk_keys import DiskItem
from ....module_utils._protocol.passphrases import Change
from ....module_utils._protocol.step import AnyStep, Step
from ..._ansible import task_messages
from ..._ansible.host_connection import HostConnection
from ..._ansible.host_reply import HostFailed, HostReply, SendStep, explain_malformed_reply
from ..._ansible.silent_hsms import CallWithheld
from ..._custody.disks import declared_disks
from . import batch_steps
from .batch_steps import Inspection, StepCall

#: The options that only the controller needs. A step carries its own keys.
_WITHHELD_OPTIONS = dict.fromkeys(("keys", "exports", "previous", "recovery_groups", "certify", "archive"))
#: The answers to the steps of a call, and those to its inspections.
_Answers = tuple[list[StepReply], list[StepReply]]


class WriteAbandoned(Exception):
    """The host could not make a tentative write, or a queued one before it, and has run no later step."""


class QueuedWriteFailed(HostFailed):
    """A queued write has failed, and the host has run no later step. The queue is empty."""


class Overtaken(Exception):
    """Another process has changed these keys since this run last saw them. The call has changed nothing."""

    def __init__(self, keys: Sequence[str]) -> None:
        """Keep the key references."""
        super().__init__()
        self.keys = keys


class KeysHeld(Exception):
    """The host has run no step, because some missing keys must not be generated as they are declared."""

    def __init__(self, held: list[HeldKey]) -> None:
        """Keep the host's rows."""
        super().__init__()
        self.held = held


class BatchConnection(HostConnection):
    """The calls to one host during one task. After Overtaken or KeysHeld, the queued writes are no longer kept.

    Attributes:
        volumes: The host's unvalidated report on the disks, once a call has returned one.
        predicted_passphrases: In check mode, the changes of passphrases that each batch must presume.
        fingerprints: By key reference, the digest of the key's files after the last call that watched it.
        preparation: What the host does before the steps of the next call. That call may raise KeysHeld.
        certificates: By key reference, the certificates that the host has returned for ``preparation``.
    """

    def __init__(
        self, send: SendStep, disks: Sequence[DiskItem], read_archive_settings: Callable[[], Mapping[str, object]]
    ) -> None:
        """Start without a call.

        Args:
            disks: The disks that the first call inspects. It does not carry their credentials.
            read_archive_settings: Returns the options of key_archive other than its keys. Many tasks need none.
        """
        super().__init__(send)
        self.volumes: object = None
        self.predicted_passphrases: list[Change] = []
        self.fingerprints: dict[str, str] = {}
        self.preparation = Preparation()
        self.certificates: dict[str, str] = {}
        self._disks = declared_disks.list_to_inspect(disks)
        self._read_archive_settings = read_archive_settings
        self._watched: list[key_rotation.KeyItem] = []
        self._queued: list[StepCall] = []
        self._inspections: list[Inspection[Any, Any]] = []
        self._foreseen: list[Inspection[Any, Any]] = []

    def watch(self, items: Iterable[key_rotation.KeyItem]) -> None:
        """Make the next calls raise Overtaken if another process changes one of these keys."""
        self._watched = list(items)

    def publish(self, final_paths: Mapping[str, str]) -> None:
        """Have the host move staged files to their final paths."""
        self.preparation = Preparation(publish=dict(final_paths))
        self._run([])

    def call[RequestT, ReplyT, RowT](
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        predicting: bool = False,
        **option_overrides: object,
    ) -> HostReply[ReplyT, RowT]:
        """Run a step with the queued writes and the inspections that follow it, and return its reply.

        A step that belongs in no batch, such as one that changes a disk, is a call of its own.

        Raises:
            HostFailed: The step has failed; QueuedWriteFailed if a queued one has.
            WriteAbandoned: See ``queue_tentative``.
        """
        if not step.module:
            return super().call(step, relay, predicting, **{**_WITHHELD_OPTIONS, **option_overrides})
        answers = self._run([StepCall(step, relay, option_overrides, predicting)])
        return batch_steps.convert(answers[-1])

    def queue[RequestT](self, step: Step[RequestT, Any, Any], relay: RequestT, **option_overrides: object) -> None:
        """Have the next call begin with this step. The caller must ensure that there is one: see ``send_queued``."""
        self._queued.append(StepCall(step, relay, option_overrides))

    def queue_tentative[RequestT](
        self, step: Step[RequestT, Any, Any], relay: RequestT, **option_overrides: object
    ) -> StepCall:
        """Queue a write for which the caller has an alternative.

        If any queued write fails, the next call raises WriteAbandoned, and the others that are not done stay queued.
        """
        call = StepCall(step, relay, option_overrides, is_tentative=True)
        self._queued.append(call)
        return call

    def send_queued(self) -> None:
        """Send the queued writes, unless a call has taken them along."""
        if self._queued:
            self._run([])

    def attach[RequestT, ReplyT, RowT](
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        keys: Sequence[object],
        after: Collection[AnyStep] | None = None,
        is_stable: bool = False,
        predicting: bool = False,
    ) -> Inspection[ReplyT, RowT]:
        """Have later calls end with an inspection of these keys, until it is detached.

        Args:
            after: The steps whose calls it follows; by default, any.
            is_stable: Its reply stays current during other calls. Without ``after``, it therefore runs only once.
            predicting: Run the step in check mode.
        """
        call = StepCall(step, relay, {"keys": list(keys)}, predicting)
        inspection: Inspection[ReplyT, RowT] = Inspection(call, after, is_stable)
        self._inspections.append(inspection)
        return inspection

    def foresee(self, calls: Iterable[StepCall]) -> None:
        """Have the next call also run these steps, which must only inspect or predict.

        Until the host is changed, their answers stand in for a later call that asks the same and would change nothing.
        """
        self._foreseen = [Inspection(call, after=None, is_stable=True) for call in calls]
        self._inspections += self._foreseen

    def forget_foreseen(self) -> None:
        """Ask the host again in every later call."""
        for inspection in self._foreseen:
            inspection.detach()
        self._foreseen = []

    def _run(self, calls: Sequence[StepCall]) -> list[StepReply]:
        """Run the queued writes and these steps. Return their answers, or raise the error of the one that fails."""
        queued = self._queued
        self._queued = []
        steps = [*queued, *calls]
        answers = self._fetch_answers(steps)
        for position, (call, answer) in enumerate(zip(steps, answers)):
            call.is_answered = True
            messages.report(*task_messages.read_from_host(answer.pop("messages", None)))
            if not answer.get("failed"):
                continue
            if position >= len(queued):
                raise HostFailed(dict(answer))
            if not any(write.is_tentative for write in queued):
                raise QueuedWriteFailed(dict(answer))
            self._queued = [write for write in queued[position:] if not write.is_tentative]
            raise WriteAbandoned
        with explain_malformed_reply("its steps"):
            if len(answers) != len(steps):
                raise FormatError("the replies do not match them")
        return answers

    def _fetch_answers(self, steps: Sequence[StepCall]) -> list[StepReply]:
        """Make one call with these steps and the inspections that follow them, and return the steps' answers."""
        self._inspections = [inspection for inspection in self._inspections if inspection.is_attached]
        following = []
        for inspection in self._inspections:
            if inspection.follows(steps):
                following.append(inspection)
                inspection.answer = None
            elif not inspection.is_stable:
                inspection.answer = None

        preparation = self.preparation
        self.preparation = Preparation()
        inspections = [inspection.call for inspection in following]
        answers = self._recall(preparation, steps, inspections)
        if answers is None:
            answers = self._exchange(preparation, steps, inspections)
        replies, inspected = answers
        for inspection, answer in zip(following, inspected):
            inspection.answer = answer
        if any(reply.get("changed") for reply in replies):
            self.forget_foreseen()
        return replies

    def _recall(
        self, preparation: Preparation, steps: Sequence[StepCall], inspections: Sequence[StepCall]
    ) -> _Answers | None:
        """Return the foreseen answers to a call, if there are any for all its parts, and its steps change nothing."""
        holds_keys = any(check["hold_replacement"] for check in preparation.get("new_keys", ()))
        lacks_certificates = not preparation.get("certificates", {}).keys() <= self.certificates.keys()
        if holds_keys or lacks_certificates or preparation.get("directories") or preparation.get("publish"):
            return None

        answers = []
        for call in (*steps, *inspections):
            answer = next((known.answer for known in self._foreseen if call.is_answered_by(known.call)), None)
            if answer is None:
                return None
            answers.append(answer)
        if any(answer.get("failed") or answer["changed"] for answer in answers[: len(steps)]):
            return None
        answers = copy.deepcopy(answers)
        return answers[: len(steps)], answers[len(steps) :]

    def _exchange(
        self, preparation: Preparation, steps: Sequence[StepCall], inspections: Sequence[StepCall]
    ) -> _Answers:
        try:
            reply = self._send_batch(preparation, steps, inspections)
        except CallWithheld:  # the inspections cover all keys, and the steps may need no HSM
            if not inspections:
                raise
            reply = self._send_batch(preparation, steps, ())

        if reply["overtaken"]:
            self._watched = [item for item in self._watched if item["key"] not in reply["overtaken"]]
            raise Overtaken(reply["overtaken"])
        if "held" in reply:
            raise KeysHeld(reply["held"])
        self.fingerprints.update(reply["fingerprints"])
        self.certificates.update(reply.get("certificates", {}))
        return reply["replies"], reply["inspections"]

    def _send_batch(
        self, preparation: Preparation, steps: Sequence[StepCall], inspections: Sequence[StepCall]
    ) -> Reply:
        """Make one call, and return its relay."""
        request: Request = {
            **preparation,
            "watched": self._list_watched(steps),
            "steps": [self._encode(call) for call in steps],
            "inspections": [self._encode(call) for call in inspections],
        }
        if self.predicted_passphrases:
            request["predicted_passphrases"] = self.predicted_passphrases
        reply = super().call(BATCH, request, False, disks=self._disks, **_WITHHELD_OPTIONS).relay
        with explain_malformed_reply("its keys"):
            if not set(reply["overtaken"]) <= {key["key"] for key in request["watched"]}:
                raise FormatError("an overtaken key is not of this task")
        if self._disks:
            self.volumes = reply.get("volumes")
        self._disks = []
        return reply

    def _list_watched(self, steps: Sequence[StepCall]) -> list[WatchedKey]:
        """Return the keys to compare. ACME challenges are withdrawn whatever has happened to their keys."""
        if any(call.step is key_certificate.WITHDRAW for call in steps):
            return []
        watched = []
        for item in self._watched:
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

    def _encode(self, call: StepCall) -> BatchStep:
        """Return a step with all the options that its flow needs. An issuer may have secrets, and is never sent."""
        options = dict(call.options)
        adopts_keys = (
            call.step is private_key.PROVISION and isinstance(call.relay, dict) and "archived_files" in call.relay
        )
        if adopts_keys or call.step in key_archive.STEPS:
            options = {**self._read_archive_settings(), **options}
        elif call.step in key_certificate.STEPS:
            options["keys"] = [{**item, "issuer": None} for item in options["keys"]]
        return call.encode(options)
