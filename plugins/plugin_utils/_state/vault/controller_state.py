# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Locate the directory in which the controller keeps what it remembers between runs."""

from __future__ import annotations

import os
from pathlib import Path


def get_state_directory() -> Path:
    """Return the absolute path of the controller's state directory."""
    state_home = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return Path(state_home, "keyops-controller").absolute()
