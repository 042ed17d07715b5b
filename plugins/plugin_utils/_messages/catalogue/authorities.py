# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the collection's own CAs, their CRLs and trust files."""

from __future__ import annotations

from .entry import Entry

ENTRIES: tuple[Entry, ...] = ()
