# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The names of the summary and the checksum lists in a sealed directory (docs/formats.md, "Recovered data")."""

from __future__ import annotations

SUMMARY = "summary.json"
OUTPUTS = "outputs.sha256"
SOURCES = "sources.sha256"
ALL = (SUMMARY, OUTPUTS, SOURCES)
