# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remember why a task of the collection has failed, for the summary and ``keyops_result``.

Ansible tells a play the cause only in a ``rescue`` section, which would have to fail the host a second time.
The notes have only the message and the class. Other modules leave no note.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from . import run_notes
from .failures import Failure

#: Stands for the hosts of a task with ``run_once``, which fails them all.
ALL_HOSTS = ""


def add(variables: Mapping[str, Any], host: str, result: Mapping[str, Any]) -> None:
    """Note a failed result of a host in the play that these variables belong to."""
    failure = replace(Failure.read(result), remedies=())
    run_notes.add(_name_topic(variables), json.dumps([time.monotonic_ns(), host, failure.dump()]))


def read(variables: Mapping[str, Any], hosts: Iterable[str]) -> dict[str, Failure]:
    """Return the last failure in this play of each of these hosts that has one. A role may have rescued others."""
    notes = []
    for text in run_notes.read(_name_topic(variables)):
        try:
            notes.append(json.loads(text))
        except ValueError:  # its writer was killed
            continue
    last = {host: Failure.read(members) for _time, host, members in sorted(notes, key=lambda note: note[0])}

    failures = {}
    for host in hosts:
        failure = last.get(host) or last.get(ALL_HOSTS)
        if failure:
            failures[host] = failure
    return failures


def _name_topic(variables: Mapping[str, Any]) -> str:
    return f"failures in the play {variables.get('ansible_play_name')}"
