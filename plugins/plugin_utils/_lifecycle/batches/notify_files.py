# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize a file of ``keyops_rotation_notify`` whose tasks work on the whole play, so that batches would change them.

The text of the file and of those that it includes is searched, but not the variables and templates that they use.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ..._ansible import controller_paths, host_samples, included_tasks
from ..._ansible.ansible_internals import evaluate

_NOTIFY = "keyops_rotation_notify"
#: Ansible limits each of these to the current batch, or to the hosts that have had their turn.
_WORDS_FOR_THE_PLAY = (b"run_once", b"play_batch", b"play_hosts")
_RESULTS = (b"keyops_provisioned", b"keyops_rotation")
_MAX_NAMED_GAPS = 5


class NotifyFiles:
    """Examines the files of many hosts, and each one that they have in common only once."""

    def __init__(self, templar: Any) -> None:
        self._templar = templar
        self._answers: dict[Hashable, bool] = {}
        self._gaps: set[str] = set()

    def needs_all_hosts(self, host: str, variables: Mapping[str, Any]) -> bool:
        """Return whether a host's tasks expect all hosts in one batch, from its unevaluated variables."""
        if _NOTIFY not in variables:
            return False
        definition = host_samples.identify(host, variables, [_NOTIFY])
        if definition not in self._answers:
            path = evaluate(self._templar, variables, _NOTIFY)
            self._answers[definition] = self._search(path)
        return self._answers[definition]

    def report_gaps(self) -> None:
        """Warn, in a run of several batches, if some tasks could not be searched."""
        if self._gaps:
            cause = (
                f"{_NOTIFY}: this job works in batches, but could not read all of your tasks beforehand: "
                f"{join_first(sorted(self._gaps), _MAX_NAMED_GAPS)}"
            )
            messages.report(Message("unread-notify-tasks", cause))

    def _search(self, path: object) -> bool:
        files = _read(path)
        self._gaps.update(files.gaps)
        return any(map(_concerns_other_hosts, files.texts))


def _read(path: object) -> included_tasks.TaskFiles:
    if not isinstance(path, str):
        return included_tasks.TaskFiles(gaps=["the variable's path is not known before the hosts' tasks run"])
    try:
        return included_tasks.read(controller_paths.resolve(path))
    except OptionError as error:
        return included_tasks.TaskFiles(gaps=[str(error)])


def _concerns_other_hosts(text: bytes) -> bool:
    reads_their_results = b"hostvars" in text and any(result in text for result in _RESULTS)
    return reads_their_results or any(word in text for word in _WORDS_FOR_THE_PLAY)
