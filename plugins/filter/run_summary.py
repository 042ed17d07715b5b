# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Summarize what the roles did, by key.

Only key references, key IDs, outcomes and error messages are read, so no option and no secret can reach the summary.
A host can choose these texts, so their control characters are escaped.
"""

from __future__ import annotations

DOCUMENTATION = r"""
name: run_summary
short_description: "Internal: Summarize what the roles did, by key"
version_added: 1.0.0
description:
  - Returns a line for each of up to ten keys, then the number of the others. Keys that need attention come first.
  - Every service that was not notified is named.
author: keyops.lifecycle maintainers (@keyops)
positional: hostvars, steps, check_mode
options:
  _input:
    description: The names of the hosts.
    type: list
    elements: str
    required: true
  hostvars:
    description: The variable C(hostvars), which has the results that the roles registered.
    type: dict
    required: true
  steps:
    description: The work to report.
    type: list
    elements: str
    choices: [provision, archive, rotate, deliver, request, approve, recover, decrypt]
    required: true
  check_mode:
    description: Whether the results are predictions.
    type: bool
    default: false
  explain:
    description: Whether the line of each failure is followed by indented lines with its cause and remedy.
    type: bool
    default: false
    version_added: 1.2.0
"""

EXAMPLES = r"""
- name: Summarize by key
  ansible.builtin.debug:
    msg: "{{ ansible_play_hosts_all | keyops.lifecycle.run_summary(hostvars, ['provision'], ansible_check_mode) }}"
  run_once: true
"""

RETURN = r"""
_value:
  description: The lines.
  type: list
  elements: str
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._report import failure_lines
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._report.key_outcomes import Outcome, read_outcomes

_SHOWN = 10


def run_summary(
    hosts: Iterable[str],
    hostvars: Mapping[str, Any],
    steps: Sequence[str],
    check_mode: bool = False,
    explain: bool = False,
) -> list[str]:
    """Return lines that tell what a playbook run did to each key, from the results registered in ``hostvars``.

    Keys with problems come first. After ten keys, one line counts the rest. ``steps`` names the work to report, such as
    ``provision`` or ``rotate``. With ``explain``, indented lines give the cause and remedy of each failure.
    """
    keys: dict[tuple[str, str], list[Outcome]] = {}
    for host in hosts:
        for outcome in read_outcomes(hostvars[host], steps, check_mode, explain):
            key = outcome.row.get("key") or outcome.row.get("key_id") or ""
            keys.setdefault((host, key), []).append(outcome)

    ordered = sorted(keys, key=lambda name: not any(outcome.undone for outcome in keys[name]))
    shown = {name: keys[name] for name in ordered[:_SHOWN]}
    if explain:
        lines = _format_explained(shown, check_mode)
    else:
        lines = [_format_key_line(host, outcomes, check_mode) for (host, _key), outcomes in shown.items()]
    if len(ordered) > _SHOWN:
        lines.append(f"and {len(ordered) - _SHOWN} more")
        lines += _format_services({name: keys[name] for name in ordered[_SHOWN:]})
    if not lines:
        return ["No key would be changed." if check_mode else "No key was changed."]
    return lines


def _format_explained(keys: Mapping[tuple[str, str], list[Outcome]], check_mode: bool) -> list[str]:
    """Return the line of each host and key, followed by the messages that no other line of that host includes."""
    errors = {}
    for name, outcomes in keys.items():
        errors[name] = [outcome.error for outcome in outcomes if outcome.error and outcome.error["message"]]

    lines = []
    for (host, key), own_errors in failure_lines.drop_repeated(errors).items():
        outcomes = keys[host, key]
        if own_errors:  # the explanation ends with the classes
            outcomes = [_remove_class(outcome) for outcome in outcomes]
        lines.append(_format_key_line(host, outcomes, check_mode))
        lines += failure_lines.format_errors(own_errors, key)
    return lines


def _format_services(keys: Mapping[tuple[str, str], list[Outcome]]) -> Iterator[str]:
    """Yield one line for each service of these hosts and keys that was not notified, and for each reason."""
    hosts_by_text: dict[str, dict[str, None]] = {}
    for (host, _key), outcomes in keys.items():
        for outcome in outcomes:
            if outcome.is_about_service:
                hosts_by_text.setdefault(outcome.text, {})[host] = None
    for text, hosts in hosts_by_text.items():
        yield escape_controls(f"{', '.join(hosts)}: {text}")


def _remove_class(outcome: Outcome) -> Outcome:
    """Return an outcome whose text does not end with the class of its error."""
    if outcome.error is None:
        return outcome
    return replace(outcome, text=outcome.text.removesuffix(f" ({outcome.error['class'] or 'see above'})"))


def _format_key_line(host: str, outcomes: list[Outcome], check_mode: bool) -> str:
    """Return the summary line of one key: its host, location and short ID, and everything that happened to it."""
    key_id = None
    texts = []
    for outcome in outcomes:
        if key_id is None and outcome.row.get("key_id"):
            key_id = outcome.row["key_id"][:16]
        text = outcome.text
        if check_mode and not (outcome.undone or outcome.is_about_service):
            text = f"would be {text}"
        if text not in texts:
            texts.append(text)
    names = [name for name in (host, outcomes[0].row.get("key"), key_id) if name]
    return escape_controls(f"{' '.join(names)}: {', '.join(texts)}")


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"run_summary": run_summary}
