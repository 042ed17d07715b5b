# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let Python keep the bytecode of this collection in ``__pycache__``, which Ansible's loader does not (ADR 0027).

- Ansible runs this file first, so it also stops a controller that is too old. It must have the syntax of Python 3.9.
- Bytecode is used only if it has the hash of its source (PEP 552). Python's default, the source's size and time, misses
  an edit within one second, and an installation that gives all files the same time.
- Where nothing can be written, the sources are compiled in each run.
- The garbage collector runs less often from here on, since most of a short run is spent on imports.
- Only the controller runs this file. Ansible sends hosts an empty one, and the wheel of keyops-agent lacks it.
"""

from __future__ import annotations

import gc
import glob
import importlib.util
import os
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import ModuleType

#: How bytecode begins if Python compares it with the hash of its source.
_CHECKED_HEADER = importlib.util.MAGIC_NUMBER + (0b11).to_bytes(4, "little")
#: Bytecode whose hash matches no source. Python replaces it with bytecode of the same kind.
_OUTDATED_BYTECODE = _CHECKED_HEADER + bytes(8)
#: The directories whose files Ansible loads with Python's ordinary loader, and not through any finder.
_PLUGIN_DIRECTORIES = ("action", "callback", "doc_fragments", "filter", "lookup", "test")
#: The new objects after which Python looks for garbage. Imports create many and no garbage, so that Python's default
#: of 700 or 2,000 makes them about a tenth slower.
_GC_THRESHOLD = 100_000


def _has_checked_hash(bytecode_path: str) -> bool:
    try:
        with open(bytecode_path, "rb") as file:
            return file.read(len(_CHECKED_HEADER)) == _CHECKED_HEADER
    except OSError:
        return False


class _CheckedLoader(SourceFileLoader):
    """Python's loader, to which missing bytecode, and bytecode without a checked hash, look outdated."""

    def get_data(self, path: str) -> bytes:
        if path.endswith(".pyc") and not _has_checked_hash(path):
            return _OUTDATED_BYTECODE
        return super().get_data(path)


class _SourceFinder:
    """Finds the source files below this package, and leaves its directories to the next finder."""

    def find_spec(self, name: str, path: Sequence[str] | None, _target: ModuleType | None = None) -> ModuleSpec | None:
        if not name.startswith(f"{__name__}."):
            return None
        file_name = name.rpartition(".")[2] + ".py"
        for directory in path or ():
            source = os.path.join(directory, file_name)
            if os.path.isfile(source):
                return importlib.util.spec_from_file_location(name, source, loader=_CheckedLoader(name, source))
        return None


def _install_finder() -> None:
    """Insert the finder directly before the one that has found this package, so that earlier ones keep their say."""
    parent = sys.modules[__name__.rpartition(".")[0]]
    for position, finder in enumerate(sys.meta_path):
        if hasattr(finder, "find_spec") and finder.find_spec(__name__, parent.__path__):
            sys.meta_path.insert(position, _SourceFinder())
            return


def _outdate_unchecked_plugins() -> None:
    """Have Python's ordinary loader write bytecode with a checked hash too, when Ansible next loads a plugin."""
    if sys.dont_write_bytecode:
        return
    root = glob.escape(os.path.dirname(__file__))
    for directory in _PLUGIN_DIRECTORIES:
        for source in glob.glob(os.path.join(root, directory, "*.py")):
            bytecode_path = importlib.util.cache_from_source(source)
            if not _has_checked_hash(bytecode_path):
                # This writes atomically, and does nothing in a read-only installation.
                SourceFileLoader(__name__, source).set_data(bytecode_path, _OUTDATED_BYTECODE)


def _collect_garbage_less_often() -> None:
    if 0 < gc.get_threshold()[0] < _GC_THRESHOLD:  # 0 turns the collector off
        gc.set_threshold(_GC_THRESHOLD)


def _stop_old_controller() -> None:
    """Check the versions if this process runs tasks. ``ansible-doc`` and the tests of the hosts' code do not."""
    if "ansible.executor.task_queue_manager" in sys.modules:
        from .plugin_utils._ansible import controller_versions  # not at the top: it needs Ansible

        controller_versions.require_supported_versions()


_collect_garbage_less_often()
_install_finder()
_stop_old_controller()
_outdate_unchecked_plugins()
