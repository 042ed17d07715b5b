# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""With the lists of imports, Ansible packs exactly the files that it finds alone."""

from __future__ import annotations

import ast
import json
import subprocess
import sys
from pathlib import Path

import pytest
from ansible import release
from ansible.executor import module_common

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import import_lists, module_runner

PLUGINS = Path(__file__).parents[5] / "plugins"
PACKAGE = "ansible_collections.keyops.lifecycle.plugins"
SAMPLE = f"{PACKAGE}.module_utils._base.sample"
MODULES = sorted((path.stem for path in PLUGINS.glob("modules/*.py")), key=lambda name: (name != "applied_keys", name))

#: Packs a module with and without the lists. It prints the digests of the packed files, and the files that were parsed.
PACKING = """
import base64, contextlib, hashlib, io, json, shutil, sys, zipfile
from ansible import constants
from ansible.executor import module_common
from ansible.parsing.dataloader import DataLoader
from ansible.plugins import loader
from ansible.template import Templar

loader.init_plugin_loader()
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import module_runner, host_process

def pack(name, context):
    shutil.rmtree(f"{constants.DEFAULT_LOCAL_TMP}/ansiballz_cache", ignore_errors=True)
    parsed.clear()
    with context:
        built = module_common.modify_module(
            module_name=name,
            module_path=loader.module_loader.find_plugin(name),
            module_args={},
            templar=Templar(DataLoader()),
            task_vars={"ansible_python_interpreter": sys.executable},
        )
    code = host_process.split_script(name, built.b_module_data).code
    archive = zipfile.ZipFile(io.BytesIO(base64.b64decode(code)))
    files = {file: hashlib.sha256(archive.read(file)).hexdigest() for file in archive.namelist()}
    return {"files": files, "parsed": list(parsed)}

parsed = []
sys.addaudithook(lambda event, arguments: event == "compile" and parsed.append(str(arguments[1])))
contexts = [module_runner._supply_import_lists(), contextlib.nullcontext()]
print(json.dumps([pack(sys.argv[1], context) for context in contexts]))
"""


def name_module(path: Path) -> str:
    return ".".join([PACKAGE, *path.relative_to(PLUGINS).with_suffix("").parts])


def parse_imports(path: Path) -> set[str]:
    """Return the collection's files that a file imports, according to its syntax tree."""
    found = set()
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.ImportFrom) and node.level:
            origin = path.parents[node.level - 1].joinpath(*(node.module or "").split("."))
            candidates = [origin, *(origin / alias.name for alias in node.names)]
            found.update(name_module(file) for file in candidates if file.with_suffix(".py").exists())
    return found


def test_each_list_equals_the_imports_in_the_syntax_tree():
    left_to_ansible = []
    for path in PLUGINS.glob("module_utils/**/*.py"):
        listed = import_lists.list_imports(name_module(path), path.read_text())
        if listed is None:
            left_to_ansible.append(path.name)
        else:
            assert set(listed) == parse_imports(path), path
    assert left_to_ansible == ["_module.py"]


def test_aliases_comments_and_imports_in_functions_are_understood():
    source = "def load():\n    from . import (  # see (1)\n        errors as failures,\n        model,\n    )\n"
    base = f"{PACKAGE}.module_utils._base"
    assert import_lists.list_imports(SAMPLE, source) == [f"{base}.errors", f"{base}.model"]


@pytest.mark.parametrize(
    ("module", "source"),
    [
        (SAMPLE, "from . import no_such_file\n"),
        (SAMPLE, "from .no_such_file import name\n"),
        (SAMPLE, "from ansible.module_utils import basic\n"),
        (SAMPLE, f"import {PACKAGE}.module_utils._base.errors\n"),
        ("ansible.module_utils.basic", "from . import errors\n"),
        ("ansible_collections.other.collection.plugins.module_utils.tools", ""),
    ],
)
def test_other_files_and_unknown_imports_are_left_to_ansible(module, source):
    assert import_lists.ImportTrees().build(module, source.encode()) is None


def test_a_file_that_is_left_to_ansible_is_parsed_once_for_all_modules(monkeypatch):
    parsed = []

    def parse(_module, source):
        parsed.append(source)
        return ast.parse(source)

    monkeypatch.setattr(release, "__version__", "2.22.0")
    monkeypatch.setattr(module_common, "_compile_module_ast", parse)
    for source in (b"import os", b"import os", b"import sys"):
        with module_runner._supply_import_lists():
            tree = module_common._compile_module_ast("ansible.module_utils.basic", source)
        assert ast.unparse(tree) == source.decode()

    assert parsed == [b"import os", b"import sys"]


def test_ansible_visits_only_the_definitions_that_import_something():
    source = """
LIMIT = 1
def add(): return LIMIT + 1
class Reader:
    def close(self): pass
    def read(self):
        from ansible.module_utils import basic
"""
    tree = import_lists.parse_once(lambda _module, text: ast.parse(text), "ansible.modules.sample", source)

    expected = "LIMIT = 1\nclass Reader:\n    def read(self):\n        from ansible.module_utils import basic"
    assert ast.dump(tree) == ast.dump(ast.parse(expected))


@pytest.mark.parametrize(("version", "is_replaced"), [("2.22.0", True), ("2.99.0", False)])
def test_ansibles_parser_is_replaced_only_on_tested_releases_and_always_restored(monkeypatch, version, is_replaced):
    monkeypatch.setattr(release, "__version__", version)
    original = module_common._compile_module_ast

    with pytest.raises(KeyError), module_runner._supply_import_lists():
        assert (module_common._compile_module_ast is not original) is is_replaced
        raise KeyError

    assert module_common._compile_module_ast is original


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("module", MODULES)
def test_a_module_has_the_files_that_ansible_finds_alone(module):
    output = subprocess.check_output([sys.executable, "-c", PACKING, f"keyops.lifecycle.{module}"])
    with_lists, alone = json.loads(output)

    assert with_lists["files"] == alone["files"]
    assert any(file.endswith("/module_utils/_base/errors.py") for file in alone["parsed"])
    assert not any("/module_utils/_base/" in file for file in with_lists["parsed"])
