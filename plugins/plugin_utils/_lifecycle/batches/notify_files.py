# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize a file of ``keyops_rotation_notify`` whose tasks work on the whole play, so that batches would change them.

Only the file's own text is searched, not the files and variables that it uses.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from pathlib import Path
from typing import Any

from ....module_utils._base.errors import OptionError
from ..._ansible import controller_paths, host_samples
from ..._ansible.ansible_internals import evaluate

_NOTIFY = "keyops_rotation_notify"
#: Ansible limits each of these to the current batch, or to the hosts that have had their turn.
_WORDS_FOR_THE_PLAY = (b"run_once", b"play_batch", b"play_hosts")


class NotifyFiles:
    """Examines the files of many hosts, and each one that they have in common only once."""

    def __init__(self, templar: Any) -> None:
        self._templar = templar
        self._answers: dict[Hashable, bool] = {}

    def needs_all_hosts(self, host: str, variables: Mapping[str, Any]) -> bool:
        """Return whether a host's tasks expect all hosts in one batch, from its unevaluated variables."""
        if _NOTIFY not in variables:
            return False
        definition = host_samples.identify(host, variables, [_NOTIFY])
        if definition not in self._answers:
            path = evaluate(self._templar, variables, _NOTIFY)
            self._answers[definition] = isinstance(path, str) and _concerns_other_hosts(_read(path))
        return self._answers[definition]


def _read(path: str) -> bytes:
    try:
        return Path(controller_paths.resolve(path)).read_bytes()
    except (OSError, OptionError):  # the host's own task reports it
        return b""


def _concerns_other_hosts(text: bytes) -> bool:
    reads_their_results = b"hostvars" in text and b"keyops_rotation" in text
    return reads_their_results or any(word in text for word in _WORDS_FOR_THE_PLAY)
