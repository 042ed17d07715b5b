# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the agent's code for this operating system. Importing this module also points ``safe_files`` to it."""

from __future__ import annotations

import sys

if sys.platform == "win32":
    from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
    from keyops_agent import windows_files
    from keyops_agent.windows_system import build_directory_name, lock_file, prepare_process, protect_directory

    safe_files.use_file_system(windows_files)
else:
    from keyops_agent.posix_system import build_directory_name, lock_file, prepare_process, protect_directory

__all__ = ["build_directory_name", "lock_file", "prepare_process", "protect_directory"]
