# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The main process imports what several workers have imported, unless a library is missing."""

from __future__ import annotations

import importlib
import multiprocessing
import sys
import uuid
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.worker_imports import WorkerImports

WITHOUT_LIBRARY = f"""
from {errors.__name__} import record_missing_library
try:
    import keyops_absent_library
except ImportError as error:
    record_missing_library(error)
"""


def work(imports: WorkerImports, name: str) -> None:
    """Import a module, and report twice, as a task with a loop does."""
    importlib.import_module(name)
    imports.report()
    imports.report()


@pytest.mark.parametrize(
    ("source", "workers", "is_imported"),
    [("", 1, False), ("", 2, True), ("", 3, True), (WITHOUT_LIBRARY, 2, False)],
    ids=["one worker", "two workers", "three workers", "missing library"],
)
def test_main_process_imports_what_workers_share(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, source: str, workers: int, is_imported: bool
) -> None:
    name = f"feature_{uuid.uuid4().hex}"
    (tmp_path / f"{name}.py").write_text(source)
    monkeypatch.syspath_prepend(tmp_path)
    imports = WorkerImports([name])
    for _number in range(workers):
        worker = multiprocessing.get_context("fork").Process(target=work, args=(imports, name))
        worker.start()
        worker.join()
        assert worker.exitcode == 0

    imports.load()
    assert (name in sys.modules) == is_imported
