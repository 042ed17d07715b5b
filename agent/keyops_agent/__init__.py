# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""keyops-agent, the command-line program of a recovery agent. It runs the collection's own code without Ansible.

The wheel has that code below ``_bundled``, which only this process puts on its path. The bundled code therefore never
shadows an installed collection, and an installed collection never replaces it.

This file stops a Python that is too old, so it must have the syntax of Python 3.9.
"""

import os
import platform
import sys

#: The tests of keyops-agent.exe can install only Python 3.14 for Windows.
_OLDEST_PYTHON = (3, 14) if sys.platform == "win32" else (3, 15)

if sys.version_info < _OLDEST_PYTHON:
    sys.exit(
        f"Error: keyops-agent requires Python 3.15 or later, but was installed with {platform.python_version()}. "
        "Your keys stay as they are. Install Python 3.15. If you used pipx, then run: pipx reinstall --python "
        "python3.15 keyops-agent. If you used pip, repeat the installation in a new virtual environment of python3.15."
    )

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "_bundled"))
