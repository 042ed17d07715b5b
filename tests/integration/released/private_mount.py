# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recorded state contains absolute paths and their digests, so a test mounts its own copy where it was written."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from harness import prerequisites

ROOT = Path("/srv")


@contextlib.contextmanager
def mount_at_root(directory: Path) -> Iterator[None]:
    """Mount a directory at /srv for this thread and its child processes only."""
    prerequisites.require("root")
    working_directory = Path.cwd()
    with open("/proc/thread-self/ns/mnt", "rb") as original_namespace:
        os.unshare(os.CLONE_NEWNS)
        try:
            subprocess.run(["mount", "--make-rprivate", "/"], check=True)
            subprocess.run(["mount", "--bind", directory, ROOT], check=True)
            yield
        finally:
            os.setns(original_namespace, os.CLONE_NEWNS)
            os.chdir(working_directory)
