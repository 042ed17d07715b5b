# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of key_compromise, which runs only on the controller."""

from __future__ import annotations

from typing import Any, TypedDict

from .incidents import IncidentOptions

#: The ``_playbook_step`` that uses nothing from earlier tasks.
FIRST_STEP = "ban"
#: The ``_playbook_step`` that follows the play in which the members get the new CRLs.
LAST_STEP = "confirm"
#: The steps whose result decides how the playbook ends.
REPORTING_STEPS = ("report", LAST_STEP)


class _InternalOptions(TypedDict, total=False):
    """The options that only the collection sets."""

    _playbook_step: str | None
    _within_limit: list[str] | None
    _just_revoked: list[str] | None


class Options(IncidentOptions, _InternalOptions):
    """The module's options."""

    key_ids: list[str]
    certificate: str | None
    host: str | None
    rebuilt: bool
    departed_owner: str | None
    returned: bool
    unused_certificates: list[str]
    spared: list[str]
    fleet: list[str]
    #: By host, the result of private_key_info, not yet validated.
    found: dict[str, Any] | None
    found_as: str | None
    revoke_first: bool
    dest: str | None
