# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options that host_retirement and key_compromise share."""

from __future__ import annotations

from typing import Any, TypedDict


class IncidentOptions(TypedDict):
    """The recovery groups, and the options of ``option_specs.REVOCATIONS``."""

    recovery_groups: list[dict[str, Any]]
    reason: str
    #: The rows of the role certify's revocations; Ansible does not validate them.
    revoked: list[dict[str, Any]]
    revoked_by_hand: list[str]
