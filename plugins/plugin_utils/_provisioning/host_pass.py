# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Batch the host calls of provisioned_keys.

Every call that may change the host also inspects it for the modules that run next. Each module therefore plans from
current facts without a call of its own, and calls the host only to apply a change. Receipts and drafted CSRs
(csr_drafts.py) need no reply, so they are written at the start of the next call.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OPTION_BY_MODULE
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    csr,
    key_archive,
    key_certificate,
    key_services,
    private_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.provisioned_keys import (
    BATCH,
    BatchReply,
    BatchRequest,
    HeldKey,
    ItemsByModule,
    ModuleReply,
    ModuleStep,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    AnyHostReply,
    HostFailed,
    HostReply,
    SendStep,
    add_warnings,
)

#: By module, the step that inspects the host, and whether that step must run in check mode.
_INSPECTIONS = {
    "key_archive": (key_archive.FACTS.name, False),
    "csr": (csr.WRITE.name, True),
    "key_certificate": (key_certificate.INSPECT.name, False),
    "key_services": (key_services.UPDATE.name, True),
}
#: By module and step, the modules whose inspections follow it. Other steps change nothing that an inspection reports.
_INSPECTIONS_AFTER: dict[tuple[str, str | None], Sequence[str]] = {
    ("private_key", private_key.PROVISION.name): tuple(_INSPECTIONS),
    ("private_key", private_key.CONFIRMED.name): tuple(_INSPECTIONS),
    ("key_archive", key_archive.FACTS.name): ("csr", "key_certificate", "key_services"),
    ("key_archive", key_archive.SEAL.name): ("csr", "key_certificate"),  # only for drafts
    ("csr", csr.WRITE.name): ("key_certificate",),
    ("csr", csr.WRITE_IF_CONFIRMED.name): ("key_certificate",),
    ("key_certificate", key_certificate.WRITE.name): ("key_archive",),
}


class KeysHeld(Exception):
    """The host has run no step, because some missing keys must not be generated as they are declared."""

    def __init__(self, held: list[HeldKey]) -> None:
        """Keep the host's rows."""
        super().__init__()
        self.held = held


class DraftsNotWritten(Exception):
    """The host could not write the queued CSRs, or the receipts before them, and has run no later step."""


class HostPass:
    """The calls to one host during one task.

    Attributes:
        items: By module, its option ``keys``.
        locations: Those of all keys to generate, even if they are excluded later.
        stored: By key ID, the digests of the sealed keys that this pass has stored in the vault.
        stored_usages: By key ID, the usages of those keys.
        wants_drafts: Whether the inspections of csr also sign the CSRs.
        has_unwritten_drafts: Whether the host has yet to report on the queued CSRs.
        is_write_deferred: Returns whether ``send`` has kept the certificates for a later call. Its owner then adds
            them to the archive records.
        next_request: What the next call asks of the host in addition to its steps.
        certificates: By key reference, the certificates that the host has returned for ``next_request``.
        installed: By key reference, the certificates that key_certificate has installed or kept.
    """

    def __init__(self, send: SendStep, items: ItemsByModule, facts_request: key_archive.FactsRequest) -> None:
        """Start batching the calls that several modules make to one managed host during one task.

        Args:
            send: Runs one call on the host.
            items: By module name, its option ``keys``.
            facts_request: Where the archive expects the host to have keys, for the inspections of key_archive.
        """
        self.items = dict(items)
        self.locations: list[str] = [item["key"] for item in items["private_key"]]
        self.stored: dict[str, str] = {}
        self.stored_usages: dict[str, str] = {}
        self.wants_drafts = False
        self.has_unwritten_drafts = False
        self.is_write_deferred: Callable[[], bool] = lambda: False
        self.next_request = BatchRequest(steps=[])
        self.certificates: dict[str, str] = {}
        self.installed: dict[str, str] = {}
        self._send = send
        self._facts_request = facts_request
        self._inspections: dict[str, AnyHostReply] = {}
        self._pending_receipts: list[ModuleStep] = []
        self._pending_drafts: list[ModuleStep] = []

    def bind(self, module: str, items: Sequence[Any]) -> SendStep:
        """Return a function that runs a step of this module for these keys on the host, and returns the host's reply.

        To save round trips, the function batches the step with those of other modules.
        """
        return partial(self._run_step, module, keys=list(items))

    def publish(self, final_paths: dict[str, str]) -> None:
        """Have the host move staged files to their final paths."""
        self.next_request["publish"] = final_paths
        self._send_batch([], {})
        for staged_path in final_paths.keys() & self.installed.keys():
            self.installed[final_paths[staged_path]] = self.installed.pop(staged_path)

    def take_inspection(self, module: str) -> AnyHostReply | None:
        """Remove and return the read-only report on the host's state that an earlier call fetched for this module.

        If there is none, return None; the module then calls the host itself.
        """
        return self._inspections.pop(module, None)

    def get_inspection(self, module: str) -> AnyHostReply | None:
        """Return what ``take_inspection`` would, and keep it."""
        return self._inspections.get(module)

    def queue_drafts(self, csrs: dict[str, str]) -> None:
        """Have the next call write these CSRs, given by path, after the receipts. It may raise DraftsNotWritten."""
        request = csr.WriteDraftsRequest(confirmed=self.stored, csrs=csrs)
        self._pending_drafts = [ModuleStep(module="csr", step=csr.WRITE_DRAFTS.name, relay=request, predict=False)]
        self.has_unwritten_drafts = True

    def exclude_keys(self, keys: Collection[str], modules: Iterable[str] = KEYS_OPTION_BY_MODULE) -> None:
        """Make these modules skip some keys from now on, and discard the cached state of the host."""
        if not keys:
            return
        for module in modules:
            self.items[module] = [item for item in self.items[module] if item["key"] not in keys]
        self._inspections.clear()

    def finish(self) -> None:
        """Send the host any archive receipts (confirmations that a key is archived) and CSRs that are still queued."""
        if self._pending_receipts or self._pending_drafts:
            self._send_batch([], {})

    def _run_step(
        self, module: str, step: str | None, relay: Any = None, predicting: bool = False, **option_overrides: Any
    ) -> AnyHostReply:
        """Run one step of a module on the host, and return the host's reply.

        The same call fetches and caches the host's state for the modules that run next. A step that only writes
        archive receipts is queued for the next call instead.

        Args:
            step: The name of the operation that the module performs on the host; None for its default one.
            relay: The data that is sent to the host with the step.
            predicting: Whether the step runs in check mode.
            option_overrides: Only ``keys`` is used, the module's list of keys.
        """
        requested = ModuleStep(module=module, step=step, relay=relay, predict=predicting)
        if step == key_archive.RECEIPT.name:
            self._defer_receipts(requested, relay)
            return HostReply(True, [], None, {})

        steps = [requested]
        items = {module: option_overrides["keys"]}
        inspecting = [name for name in _INSPECTIONS_AFTER.get((module, step), ()) if self.items[name]]
        is_sealing = step == key_archive.SEAL.name
        if is_sealing and not (self.wants_drafts and "csr" in self._inspections and self._inspections["csr"].changed):
            inspecting = []
        for name in inspecting:
            self._inspections.pop(name, None)
            steps.append(self._build_inspection(name, is_sealing))
            items[name] = self.items[name]

        reply, *inspections = self._send_batch(steps, items)
        self._inspections.update(zip(inspecting, inspections))
        return reply

    def _defer_receipts(self, step: ModuleStep, request: key_archive.ReceiptRequest) -> None:
        """Queue archive receipts (confirmations that a key is archived) for the next host call; they need no reply."""
        self._pending_receipts.append(step)
        for receipt in request["receipts"]:
            self.stored[receipt["key_id"]] = receipt["sealed_key"]
            self.stored_usages[receipt["key_id"]] = receipt["usage"]

    def _build_inspection(self, module: str, is_sealing: bool) -> ModuleStep:
        """Build the request that makes this Ansible module report the managed host's state without changing it."""
        if module == "csr" and self.wants_drafts:
            request = csr.DraftRequest(is_sealing=is_sealing)
            return ModuleStep(module=module, step=csr.DRAFT.name, relay=request, predict=True)
        step, predicts = _INSPECTIONS[module]
        relay = self._facts_request if module == "key_archive" else None
        return ModuleStep(module=module, step=step, relay=relay, predict=predicts)

    def _send_batch(self, steps: list[ModuleStep], items: ItemsByModule) -> list[AnyHostReply]:
        """Run several module operations (``steps``) in one call to the managed host, and return their replies.

        The call first writes any queued receipts, which confirm that a key is archived, and then CSRs. The steps after
        the first only inspect the host, and the replies end before the first of them that fails. ``items`` has each
        module's list of keys; no other lists are sent, because they contain passphrases.

        Raises:
            HostFailed: Writing a receipt, or the first step, failed.
            DraftsNotWritten: It replaces HostFailed if CSRs were queued, and no step has run.
            KeysHeld: No step has run, because a new key must not be generated.
        """
        receipts = self._pending_receipts
        drafts = self._pending_drafts
        queued = receipts + drafts
        self._pending_receipts = []
        self._pending_drafts = []
        if drafts:
            items = {**items, "csr": self.items["csr"]}
        options = {option: items.get(module, []) for module, option in KEYS_OPTION_BY_MODULE.items()}
        request: BatchRequest = {**self.next_request, "steps": queued + steps}
        self.next_request = BatchRequest(steps=[])
        batch: HostReply[BatchReply, None] = self._send(BATCH.name, request, False, **options)

        if "held" in batch.relay:
            raise KeysHeld(batch.relay["held"])
        self.certificates.update(batch.relay.get("certificates", {}))

        answers = batch.relay["replies"]
        if drafts:
            self.has_unwritten_drafts = False
            if any(answer.get("failed") for answer in answers[: len(queued)]):
                self._pending_receipts = receipts if len(answers) <= len(receipts) else []
                raise DraftsNotWritten
        for answer in answers[: len(queued) + 1]:
            if answer.get("failed"):
                raise HostFailed(dict(answer))

        replies = []
        warnings = batch.warnings
        for answer in answers[len(queued) :]:
            if not answer.get("failed"):
                replies.append(convert_reply(answer, warnings))
            warnings = []  # the batch's own warnings are reported once
        return replies


def convert_reply(answer: ModuleReply, warnings: Sequence[str]) -> AnyHostReply:
    """Convert one module's part of a batched host call into the reply of a single call, adding these warnings."""
    returned = {name: value for name, value in answer.items() if name != "relay"}
    return HostReply(bool(answer["changed"]), answer["results"], answer["relay"], add_warnings(returned, warnings))
