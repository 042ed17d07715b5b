# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages that the roles' YAML reports with the module ``_warn``. Its tasks give only an ID and details."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy


def build(message_id: str, details: Mapping[str, Any]) -> Message:
    """Return a message. A host may have chosen the details, so each becomes one printable line."""
    return _BUILDERS[message_id](**{name: _format_detail(value) for name, value in details.items()})


def _format_detail(value: object) -> str:
    text = ", ".join(map(str, value)) if isinstance(value, list) else str(value)
    return escape_controls(" ".join(text.split()))


def _explain_fips(python: str, environment: str) -> Message:
    cause = (
        "This host is in FIPS mode, but post-quantum keys need PyPI's cryptography, which ignores that mode. Modules "
        f"that run in {python} handle all keys outside the host's FIPS provider (audit finding KL057)"
    )
    remedy = (
        "To stay in FIPS mode, move the post-quantum keys to another host, set keyops_post_quantum to false, remove "
        f"{environment} and run prepare again. Without tokens, also unset ansible_python_interpreter."
    )
    return Message("environment-leaves-fips", cause, Remedy(remedy))


def _name_interpreter(purpose: str, python: str) -> Message:
    remedy = f"To {purpose} on this host, set ansible_python_interpreter: {python} for it in the inventory."
    return Message("environment-not-used", "Ansible does not use the host's virtual environment", Remedy(remedy))


def _explain_missing_library(cause: str) -> Message:
    return Message("library-not-installed", cause)


def _explain_idle_timers(jobs: str) -> Message:
    cause = (
        "keyops_schedule_jobs: the timer of these jobs will never start them, because their on_calendar matches no "
        f"future date: {jobs}"
    )
    return Message("timer-never-starts", cause, place=jobs)


def _explain_unreadable_input(output: str) -> Message:
    return Message("job-input-unreadable", output)


_BUILDERS: dict[str, Callable[..., Message]] = {
    "environment-leaves-fips": _explain_fips,
    "environment-not-used": _name_interpreter,
    "library-not-installed": _explain_missing_library,
    "timer-never-starts": _explain_idle_timers,
    "job-input-unreadable": _explain_unreadable_input,
}
