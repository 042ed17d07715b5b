# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An operator who does what the remedies say, and nothing else. Importing a file registers its actions."""

from __future__ import annotations

from simulation.remedies import disks, hosts, incidents, people, playbooks, staff
from simulation.remedies.registry import HANDLERS

__all__ = ["HANDLERS", "disks", "hosts", "incidents", "people", "playbooks", "staff"]
