# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host's half imports everything with the libraries of this interpreter: no version lacks a name."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors

#: In a process of its own, so that nothing is loaded yet; Cryptodome and pkcs11 are loaded where they are needed.
IMPORT_ALL = """
import importlib, sys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
for name in sys.argv[1:]:
    importlib.import_module("ansible_collections.keyops.lifecycle.plugins.module_utils." + name)
errors.require_libraries()
"""


def test_no_file_wants_more_than_this_library_has() -> None:
    folder = Path(errors.__file__).parents[1]
    names = [".".join(path.relative_to(folder).with_suffix("").parts) for path in sorted(folder.rglob("*.py"))]
    assert len(names) > 100
    path = folder.parents[4]
    done = subprocess.run(
        [sys.executable, "-c", f"import sys; sys.path.insert(0, {str(path)!r})\n{IMPORT_ALL}", *names],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
