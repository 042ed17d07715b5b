# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tell the tasks of a run that the lookup ``agents`` may have returned the wrong agents.

The lookup must not fail for that: the groups are also evaluated for renewals and recoveries, which must go on. So it
notes its doubt under each agent's certificate, and the tasks that would seal a key to that agent refuse to do so.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._protocol.common import GroupOption
from . import run_notes

_TOPIC = "doubts about agents"


def note(agents: Iterable[Mapping[str, object]], cause: str, remedy: str) -> None:
    """Note a doubt about these agents for the rest of the run."""
    for agent in agents:
        text = "\0".join((str(agent.get("encryption_certificate")).strip(), cause, remedy))
        if text not in run_notes.read(_TOPIC):
            run_notes.add(_TOPIC, text)


def find(groups: Iterable[GroupOption]) -> Message | None:
    """Return the refusal if this run has a doubt about an agent of these groups."""
    certificates = {agent["encryption_certificate"].strip() for group in groups for agent in group["agents"]}
    for text in sorted(run_notes.read(_TOPIC)):
        certificate, *explanation = text.split("\0")
        if certificate in certificates and len(explanation) == 2:  # a killed worker may have left a part
            cause, remedy = explanation
            return Message("ambiguous-agents", f"No key is sealed, because {cause}", offer(remedy, "correct"))
    return None
