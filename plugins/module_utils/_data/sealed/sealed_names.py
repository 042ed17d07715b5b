# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The names of the summary and the checksum lists in a sealed directory (docs/formats.md, "Recovered data")."""

from __future__ import annotations

SUMMARY = "summary.json"
OUTPUTS = "outputs.sha256"
SOURCES = "sources.sha256"
ALL = (SUMMARY, OUTPUTS, SOURCES)
