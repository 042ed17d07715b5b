# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the controller, Ansible and the run as a whole."""

from __future__ import annotations

from .entry import Entry

ENTRIES: tuple[Entry, ...] = ()
