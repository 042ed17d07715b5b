# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the variables that Ansible quotes in its errors out of summaries and reports.

If one template in a list or dictionary fails, ansible-core 2.16 quotes all of it, with any literal passphrase.
"""

from __future__ import annotations

import re

_START = re.compile(r"\[?\{'")
_END = re.compile(r"\}\]?(?='\. Error was a |: )")
_TEMPLATE_ERROR = re.compile("while templating|undefined|has no attribute|has no element")


def hide(message: str) -> str:
    """Return a task's error message without the text from the first quoted variable to the last."""
    start = _START.search(message)
    if start is None or not _TEMPLATE_ERROR.search(message):
        return message
    ends = [match.end() for match in _END.finditer(message, start.end())]
    if not ends:
        return message
    return f"{message[: start.start()]}(value not shown){message[ends[-1] :]}"
