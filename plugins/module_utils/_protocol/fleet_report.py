# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of fleet_report, which runs on the controller only."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    audit_dir: str
    report_dir: str | None
    title: str
    metrics_file: str | None
