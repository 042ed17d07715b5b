# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller keeps the collection's bytecode, and never uses that of another source (plugins/__init__.py)."""

from __future__ import annotations

import os
import py_compile
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

CHECKOUT = Path(__file__).parents[2]
#: Imports one file through Ansible's loader, and prints its value and whether it was compiled.
PROGRAM = """
import sys
from ansible.utils.collection_loader._collection_finder import _AnsibleCollectionFinder

_AnsibleCollectionFinder(paths=sys.argv[1:], scan_sys_paths=False)._install()
compiled = []
sys.addaudithook(lambda event, arguments: event == "compile" and compiled.append(str(arguments[1])))
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import sample

print(sample.VALUE, "compiled" if sample.__file__ in compiled else "cached")
"""
#: Loads a plugin as Ansible does, and prints its value.
PLUGIN_PROGRAM = """
from ansible.plugins import loader

loader.init_plugin_loader()
print(loader.lookup_loader.get("keyops.lifecycle.sample", class_only=True).VALUE)
"""


class Installation:
    """A collection with the real ``plugins/__init__.py`` and one more source file."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.plugins = directory / "ansible_collections/keyops/lifecycle/plugins"
        self.source = self.plugins / "module_utils/_base/sample.py"
        self.cache = self.source.parent / "__pycache__"
        self.source.parent.mkdir(parents=True)
        shutil.copy(CHECKOUT / "plugins/__init__.py", self.plugins)
        self.write("old")

    def write(self, value: str) -> None:
        """Write the source, always with the same time."""
        self.source.write_text(f"VALUE = {value!r}\n")
        os.utime(self.source, (1, 1))

    def run_python(self, *arguments: str, **variables: str) -> str:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
        command = [sys.executable, *arguments]
        return subprocess.check_output(command, env={**environment, **variables}, text=True).strip()

    def load(self, **variables: str) -> str:
        return self.run_python("-c", PROGRAM, str(self.directory), **variables)


@pytest.fixture
def installation(tmp_path):
    return Installation(tmp_path)


def test_a_source_is_compiled_once_and_again_after_an_edit_that_keeps_its_size_and_time(installation):
    assert installation.load() == "old compiled"
    assert installation.load() == "old cached"

    installation.write("new")

    assert installation.load() == "new compiled"
    assert installation.load() == "new cached"


@pytest.mark.parametrize("mode", ["TIMESTAMP", "UNCHECKED_HASH"])
def test_bytecode_that_python_would_not_compare_with_its_source_is_replaced(installation, mode):
    bytecode = installation.cache / f"sample.{sys.implementation.cache_tag}.pyc"
    py_compile.compile(installation.source, bytecode, invalidation_mode=py_compile.PycInvalidationMode[mode])
    installation.write("new")

    assert installation.load() == "new compiled"
    assert installation.load() == "new cached"


def test_a_plugin_that_ansible_loads_itself_is_also_compiled_again_after_such_an_edit(installation):
    plugin = installation.plugins / "lookup/sample.py"
    plugin.parent.mkdir()
    for value in ("old", "new"):
        base = "from ansible.plugins.lookup import LookupBase"
        plugin.write_text(f"{base}\nclass LookupModule(LookupBase):\n    VALUE = {value!r}\n    run = None\n")
        os.utime(plugin, (1, 1))
        loaded = installation.run_python("-c", PLUGIN_PROGRAM, ANSIBLE_COLLECTIONS_PATH=str(installation.directory))
        assert loaded == value
    assert b"new" in (plugin.parent / f"__pycache__/sample.{sys.implementation.cache_tag}.pyc").read_bytes()


def test_the_bytecode_of_a_removed_source_is_not_loaded(installation):
    installation.load()
    installation.source.unlink()

    with pytest.raises(subprocess.CalledProcessError):
        installation.load()


def test_an_installation_without_room_for_bytecode_works(installation):
    installation.cache.touch()  # unlike permissions, this also stops root
    assert installation.load() == "old compiled"
    assert installation.load() == "old compiled"


def test_pythons_variable_prevents_writing(installation):
    assert installation.load(PYTHONDONTWRITEBYTECODE="1") == "old compiled"
    assert not installation.cache.exists()


def test_the_manuals_command_compiles_an_installation_beforehand(installation):
    page = (CHECKOUT / "docs/reference/schedule.md").read_text()
    [command] = re.findall(r"RUN \$PYCMD (-m compileall .+)", page)
    command = command.replace("/usr/share/ansible/collections", str(installation.directory))
    installation.run_python(*shlex.split(command))

    assert installation.load(PYTHONDONTWRITEBYTECODE="1") == "old cached"


@pytest.mark.parametrize(("before", "after"), [(700, 100_000), (500_000, 500_000), (0, 0)])
def test_garbage_is_collected_less_often_but_never_more_often(installation, before, after):
    program = f"import gc; gc.set_threshold({before})\n{PROGRAM}\nprint(gc.get_threshold()[0])"
    output = installation.run_python("-c", program, str(installation.directory))
    assert output.splitlines()[-1] == str(after)
