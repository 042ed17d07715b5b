# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let a play wait only once for a shared HSM that hangs, and not once for each of its hosts.

- A call that uses a shared HSM and misses its deadline marks that HSM as silent for the rest of the play.
- Later calls that would use it are not sent. They fail as a token does, so that their hosts' other keys continue.
- Only a task that holds the HSM's lock (shared_hsms.py) marks it. A service's reload, restart or check holds none.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from ...module_utils._base.errors import TokenError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.remedies import offer
from . import run_notes, step_deadlines
from .failures import Failure
from .host_reply import HostFailed
from .hsm_keys import SharedKey
from .variable_names import STEP_TIMEOUT

_RUN_TOPIC = "silent HSMs in the run"


class CallWithheld(HostFailed):
    """A call was not sent, because it would use a silent HSM."""


def find_used(shared_keys: Collection[SharedKey], options: Mapping[str, object], relay: object) -> set[str]:
    """Return the HSMs of those shared keys whose tokens a call with these options and this relay may open."""
    if not shared_keys:
        return set()
    texts = {*_iterate_texts(options), *_iterate_logins(relay)}
    locations = [KeyLocation.parse(text) for text in texts]
    stores = {location.store_identity for location in locations if location.capabilities.can_be_shared_by_hosts}
    return {key.hsm for key in shared_keys if KeyLocation.parse(key.identity).store_identity in stores}


@contextlib.contextmanager
def watch(hsms: Collection[str], host: str, variables: Mapping[str, Any]) -> Iterator[None]:
    """Mark these HSMs as silent if the block's call to a host misses its deadline.

    Raises:
        CallWithheld: One of them is already silent, so the block does not run.
    """
    if not hsms or step_deadlines.is_silent(host, variables):  # a silent host gets no call, which shows nothing
        yield
        return

    topic = f"silent HSMs in the play {variables.get('ansible_play_name')}"
    silent = run_notes.select(topic, sorted(hsms))
    if silent:
        raise CallWithheld(Failure.of_error(_explain_silence(silent[0])).build_result())
    try:
        yield
    finally:
        if step_deadlines.is_silent(host, variables):
            for hsm in hsms:
                run_notes.add(topic, hsm)
                run_notes.add(_RUN_TOPIC, hsm)


def list_all() -> set[str]:
    """Return the HSMs that were silent in any play of the run."""
    return run_notes.read(_RUN_TOPIC)


def _explain_silence(hsm: str) -> TokenError:
    remedy = offer(f"Check the HSM and that step's host, or raise {STEP_TIMEOUT}. Then run again", "repeat")
    return TokenError(
        f"the shared HSM {escape_controls(hsm)} was not tried, because another host's step on it has missed its "
        f"deadline in this play",
        remedy,
    )


def _iterate_texts(value: object) -> Iterator[str]:
    """Yield the strings in a JSON value, at any depth."""
    if isinstance(value, str):
        yield value
    for member in _list_members(value):
        yield from _iterate_texts(member)


def _iterate_logins(relay: object) -> Iterator[str]:
    """Yield the strings of each item that has a member for a PIN, even an empty one.

    A relay also names keys whose tokens the call does not open, for example to compare their certificates' files.
    """
    members = _list_members(relay)
    if isinstance(relay, Mapping) and any(str(name).rpartition("_")[2] == "pin" for name in relay):
        yield from (member for member in members if isinstance(member, str))
    for member in members:
        yield from _iterate_logins(member)


def _list_members(value: object) -> list[object]:
    if isinstance(value, Mapping):
        return list(value.values())
    return list(value) if isinstance(value, (list, tuple)) else []
