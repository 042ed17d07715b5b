# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let the workers of one run tell each other what they have found, so that not each of them searches all hosts.

A note lasts for the whole run, and so may be outdated. Its reader verifies it, or names the play in its topic.
If a note cannot be written, all notes count as absent from then on, so that their readers search all hosts.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any

from ...module_utils._base.formats import canonical
from . import run_logins


def add(topic: str, text: str) -> None:
    """Note a text under a topic, which must not be a secret."""
    memory = run_logins.get_memory()
    try:
        memory.change(_hash(topic), _encode(text).hex(), True)
    except OSError:  # a full disk must not cost a task its result
        memory.report_lost_note()


def read(topic: str) -> set[str]:
    """Return the texts under a topic."""
    memory = run_logins.get_memory()
    if memory.has_lost_note:
        return set()
    texts = set()
    for member in memory.read(_hash(topic)):
        try:
            texts.add(bytes.fromhex(member).decode("utf-8", "surrogatepass"))
        except ValueError:  # its writer was killed
            continue
    return texts


def lock(topic: str) -> AbstractContextManager[None]:
    """Return the lock under which one worker at a time reads a topic, and adds what is missing."""
    return run_logins.get_memory().locked(_hash(topic))


def claim(topic: str) -> bool:
    """Return whether this is the run's first claim to some work, for which the other workers need not wait."""
    with lock(topic):
        if read(topic):
            return False
        add(topic, "claimed")
    return True


def select(topic: str, hosts: Sequence[str]) -> list[str]:
    """Return those of the hosts that are noted under a topic, in their order."""
    noted = read(topic)
    return [host for host in hosts if host in noted]


def find_host(topic: str, hosts: Sequence[str], search: Callable[[Sequence[str]], str | None]) -> str | None:
    """Search the hosts that earlier searches for this topic have found, and only then all hosts."""
    host = search(select(topic, hosts))
    if host is None:
        host = search(hosts)
        if host is not None:
            add(topic, host)
    return host


def name_play(variables: Mapping[str, Any]) -> str:
    """Return a name for the task's play with its hosts, which is the same in all batches; "" outside a play."""
    if "ansible_play_name" not in variables:
        return ""
    return _hash(" ".join([str(variables["ansible_play_name"]), *variables.get("ansible_play_hosts_all", ())]))


def _hash(text: str) -> str:
    return canonical.hash_bytes(_encode(text))


def _encode(text: str) -> bytes:
    return text.encode("utf-8", "surrogatepass")
