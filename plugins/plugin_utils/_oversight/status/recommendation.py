# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One of the next steps that the status recommends."""

from __future__ import annotations

from typing import NamedTuple

from ....module_utils._base.remedies import Remedy


class Recommendation(NamedTuple):
    """What to do, and the command for it if there is one."""

    remedy: Remedy
    command: str | None
