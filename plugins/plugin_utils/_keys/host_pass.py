# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The calls of one pass over a host. Every call that may change the host also looks at what the next modules need.

So each module plans from a fresh look without a call of its own, and calls the host only to apply a change.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OF
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    HostFailed,
    HostReply,
    add_warnings,
)

#: The step with which each module looks at the host, and whether that is a prediction.
_LOOKS = {
    "key_archive": ("facts", False),
    "csr": (None, True),
    "key_certificate": ("look", False),
    "key_services": (None, True),
}
#: The looks that follow a step. The steps that are not listed change nothing that a look shows.
_LOOKS_AFTER: dict[tuple[str, str | None], Sequence[str]] = {
    ("private_key", None): tuple(_LOOKS),
    ("private_key", "confirmed"): tuple(_LOOKS),
    ("key_archive", "facts"): ("csr", "key_certificate", "key_services"),
    ("csr", None): ("key_certificate",),
    ("csr", "ask"): ("key_certificate",),
    ("key_certificate", "write"): ("key_archive",),
}


class HostPass:
    """One host during one task.

    Attributes:
        items: by module, its option ``keys``.
        stored: by key ID, the sealed keys that this pass has stored in the vault.
    """

    def __init__(self, call: Callable[..., HostReply], items: Mapping[str, list], belongs: Sequence[str]) -> None:
        """``belongs`` has the paths at which the vault expects an archived key."""
        self.items = dict(items)
        self.stored: dict[str, str] = {}
        self._call = call
        self._belongs = belongs
        self._seen: dict[str, HostReply] = {}
        self._receipts: list[dict] = []

    def bind(self, module: str) -> Callable[..., HostReply]:
        """``ControllerTask.call`` for this module."""
        return partial(self._apply, module)

    def take_look(self, module: str) -> HostReply | None:
        """The latest look for this module. A look that failed is None: the module then calls the host itself."""
        return self._seen.pop(module, None)

    def leave_out(self, keys: Mapping[str, str], modules: Sequence[str]) -> None:
        """From now on these modules do not get these keys."""
        for module in modules:
            self.items[module] = [item for item in self.items[module] if item["key"] not in keys]
        self._seen.clear()

    def finish(self) -> None:
        """Deliver the receipts that no other call has carried."""
        if self._receipts:
            self._send([], {})

    def _apply(
        self, module: str, step: str | None, relay: Any = None, predicting: bool = False, keys: list | None = None
    ) -> HostReply:
        asked = {"module": module, "step": step, "relay": relay, "predict": predicting}
        if step == "receipt":  # it needs no reply, so the next call carries it
            self._receipts.append(asked)
            self.stored.update((receipt["key_id"], receipt["sealed_key"]) for receipt in relay["receipts"])
            return HostReply(True, [], None, {})
        later = [name for name in _LOOKS_AFTER.get((module, step), ()) if self.items[name]]
        items = {**{name: self.items[name] for name in (module, *later)}, **({} if keys is None else {module: keys})}
        for name in later:
            self._seen.pop(name, None)
        reply, *looks = self._send([asked, *map(self._make_look, later)], items)
        self._seen.update(zip(later, looks))
        return reply

    def _make_look(self, module: str) -> dict:
        step, predicts = _LOOKS[module]
        relay = {"belongs": self._belongs} if module == "key_archive" else None
        return {"module": module, "step": step, "relay": relay, "predict": predicts}

    def _send(self, steps: list[dict], items: Mapping[str, list]) -> list[HostReply]:
        """The replies to these steps, up to a look that failed. Only their keys travel, since they have passphrases."""
        receipts = self._receipts
        self._receipts = []
        options = {option: items.get(module, []) for module, option in KEYS_OF.items()}
        whole = self._call("steps", {"steps": [*receipts, *steps]}, **options)
        answers = whole.relay["replies"]
        for answer in answers[: len(receipts) + 1]:
            if answer.get("failed"):
                raise HostFailed(answer)
        warnings = whole.raw.get("warnings") or ()
        return [
            _read_reply(answer, warnings if number == 0 else ())
            for number, answer in enumerate(answers[len(receipts) :])
            if not answer.get("failed")
        ]


def _read_reply(answer: Mapping, warnings: Sequence[str]) -> HostReply:
    raw = add_warnings({name: value for name, value in answer.items() if name != "relay"}, warnings)
    return HostReply(bool(answer["changed"]), answer["results"], answer["relay"], raw)
