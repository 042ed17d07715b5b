# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Imports on a host, where the collection's files come in a zip file of sources.

Python's ``zipimport`` compiles each of them once to learn its file name and once more to run it, which is a third of
what a host's process spends on our code. The importer here knows the name from the zip file's directory.
"""

from __future__ import annotations

import gc
import sys
import zipimport

#: Imports create this many objects and no garbage, so the collector need not run before.
_YOUNG_OBJECTS = 100_000


class ZipImporter(zipimport.zipimporter):
    """``zipimporter`` that names a module's file without compiling it."""

    def get_filename(self, fullname: str) -> str:
        """The path of a module's source.

        Raises:
            ZipImportError: there is no such module.
        """
        name = fullname.rpartition(".")[2]
        relative_path = f"{name}/__init__.py" if self.is_package(fullname) else f"{name}.py"
        return f"{self.archive}/{self.prefix}{relative_path}"


def compile_less(loader: object) -> None:
    """Do so for everything that is imported from here on; ``loader`` is the caller's own, and tells where this runs."""
    if not isinstance(loader, zipimport.zipimporter) or ZipImporter in sys.path_hooks:
        return
    gc.set_threshold(_YOUNG_OBJECTS)
    sys.path_hooks.insert(0, ZipImporter)
    for path, importer in list(sys.path_importer_cache.items()):
        if isinstance(importer, zipimport.zipimporter):
            del sys.path_importer_cache[path]
