# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a plain ``pytest`` the environment of tests/tools/with-env, which is its only definition."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[3]


def enter() -> None:
    """Take over the variables and the umask of tests/tools/with-env, unless it has started this process."""
    if os.environ.get("ANSIBLE_HOME") == str(CHECKOUT / ".build/ansible"):
        return
    os.environ["KEYOPS_VENV"] = os.path.relpath(sys.prefix, CHECKOUT)
    output = subprocess.check_output([CHECKOUT / "tests/tools/with-env", "sh", "-c", "umask; env -0"])
    umask, variables = output.split(b"\n", 1)

    os.umask(int(umask, 8))
    os.environ.clear()
    for variable in variables.rstrip(b"\0").split(b"\0"):
        name, value = variable.split(b"=", 1)
        os.environb[name] = value
    sys.pycache_prefix = os.environ["PYTHONPYCACHEPREFIX"]
    sys.dont_write_bytecode = False
