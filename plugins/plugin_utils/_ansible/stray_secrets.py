# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the files that Ansible's lookup ``password`` has written into the installed collection.

It resolves a relative path against the running playbook's directory, and an upgrade deletes that. The files are found
however a template has computed their paths, because the collection has only YAML there.
"""

from __future__ import annotations

import os
from pathlib import Path

from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.remedy_rows import offer

_PLAYBOOKS = Path(__file__).parents[3] / "playbooks"
_MAX_NAMED_FILES = 3
_REMEDY = (
    "Give the lookup an absolute path in your project. If a file already exists there, keep it: it has the secret that "
    "your own plays use. Otherwise copy the file from the collection"
)


def list_warnings() -> list[str]:
    """Return a warning if the collection's playbooks have such files next to them. No file is read."""
    strays = []
    for directory, _subdirectories, names in os.walk(_PLAYBOOKS):
        for name in names:
            if not name.endswith(".yml") and not name.startswith(".") and name != "README.md":
                strays.append(os.path.relpath(os.path.join(directory, name), _PLAYBOOKS))
    if not strays:
        return []
    named = ", ".join(sorted(strays)[:_MAX_NAMED_FILES])
    more = f" and {len(strays) - _MAX_NAMED_FILES} more" if len(strays) > _MAX_NAMED_FILES else ""
    remedy = offer(_REMEDY, "correct")
    return [
        escape_controls(
            f"{named}{more}: the lookup password writes relative paths into the installed collection ({_PLAYBOOKS}), "
            f"where an upgrade deletes these secrets. {remedy}"
        )
    ]
