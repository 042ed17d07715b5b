# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let Ansible's main process import the files that its workers turn out to need.

Ansible forks a worker for each task and host. Code that is imported inside a function, such as that for policies,
tokens or ACME, would therefore be loaded again for every host. Only the workers know which of it a run uses, so they
count their imports in shared memory.

- The main process imports only listed files that workers have imported successfully. A missing library therefore
  remains the error of a task.
- The counters affect only speed. They need no lock, and end with the run.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import mmap
import ssl
import sys
from collections.abc import Sequence
from pathlib import Path

from ...module_utils._base.errors import has_missing_libraries

#: A file that a single worker has needed may never be needed again, as in a run for one host.
_MINIMUM_WORKERS = 2
#: Slow libraries that are imported inside a function, and so do not come with any of the collection's files.
_LATE_LIBRARIES = ("jsonschema",)


class WorkerImports:
    """The number of workers that have imported each of some Python modules. Workers must be forked afterwards."""

    def __init__(self, names: Sequence[str]) -> None:
        self._counters = mmap.mmap(-1, len(names))
        #: The position of the counter of each module that this process has not loaded yet.
        self._unloaded = {name: position for position, name in enumerate(names)}

    def report(self) -> None:
        """In a worker, count the modules that it has imported."""
        if has_missing_libraries():  # recorded in the main process, they would fail the tasks of all hosts
            return
        for position in self._pop_loaded():
            self._counters[position] = min(self._counters[position] + 1, _MINIMUM_WORKERS)

    def load(self) -> None:
        """In the main process, import the modules that enough workers have reported."""
        for name, position in self._unloaded.items():
            if self._counters[position] == _MINIMUM_WORKERS:
                importlib.import_module(name)
        self._pop_loaded()

    def _pop_loaded(self) -> list[int]:
        """Stop tracking the modules that this process has loaded, and return the positions of their counters."""
        loaded = [name for name in self._unloaded if name in sys.modules]
        return [self._unloaded.pop(name) for name in loaded]


def list_modules() -> list[str]:
    """Return the full names of the Python modules in module_utils and plugin_utils, and of the late libraries."""
    plugins = Path(__file__).parents[2]
    names = list(_LATE_LIBRARIES)
    for path in plugins.glob("*_utils/**/*.py"):
        name = ".".join(path.parts[len(plugins.parts) :]).removesuffix(".py")
        names.append(f"ansible_collections.keyops.lifecycle.plugins.{name}")
    return names


@functools.cache
def initialize_tls() -> None:
    """Let workers inherit the tables of algorithms that OpenSSL builds for its first TLS context.

    The context is discarded, so they share no trust setting. OpenSSL reseeds its random generator after a fork.
    """
    with contextlib.suppress(ssl.SSLError):  # a misconfigured library must fail only the tasks that use TLS
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
