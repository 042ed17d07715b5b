# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Faster imports on a host, where a module arrives as a zip file of sources (ADR 0012).

Before Python 3.15, ``zipimport`` compiles each source once to learn its file name and again to run it. This importer
takes the name from the zip file's directory.

No module imports this file. The controller puts its text before Ansible's own code in the script that a host runs
(module_runner.py), so it may import only the standard library.
"""

from __future__ import annotations

import gc
import sys
import zipimport

#: Imports create this many objects and no garbage, so the collector need not run earlier. Without this threshold and
#: the two calls of ``gc.freeze`` at exit, provision and rotate take 5 to 18 % longer on ten local hosts.
_GC_THRESHOLD = 100_000


class ZipImporter(zipimport.zipimporter):
    """A ``zipimporter`` that finds a module's file name without compiling the module."""

    def get_filename(self, fullname: str) -> str:
        """Return the path of a module's source, or raise ZipImportError if there is no such module."""
        name = fullname.rpartition(".")[2]
        relative_path = f"{name}/__init__.py" if self.is_package(fullname) else f"{name}.py"
        return f"{self.archive}/{self.prefix}{relative_path}"


def install_zip_importer() -> None:
    """Use ``ZipImporter`` for the zip files that are added to the search path from now on."""
    gc.set_threshold(_GC_THRESHOLD)
    sys.path_hooks.insert(0, ZipImporter)
