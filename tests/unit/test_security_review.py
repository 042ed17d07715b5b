# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only the files that docs/security-review.md lists use the functions that it names.

The page is the only copy of both lists. The search reads names and infers no types.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Collection
from pathlib import Path

import pytest
from manual.tutorial import read_sections

ROOT = Path(__file__).resolve().parents[2]
PAGE = "docs/security-review.md"
HOST_CODE = "plugins/module_utils/"

pytestmark = pytest.mark.guard


def _read_guarded_names() -> set[str]:
    """Return the names in the page's table: ``file.function``, or ``.member`` of any object."""
    rows = re.findall(r"^\|.*", read_sections(PAGE)["Guarded functions"], re.MULTILINE)
    return set(re.findall(r"`(\w*\.\w+)`", "\n".join(rows)))


def _read_listed_files() -> set[str]:
    return set(re.findall(r"`([\w/]+\.py)`", read_sections(PAGE)["Files that use them"]))


def _find_uses(source: str, module: str, guarded: Collection[str]) -> set[str]:
    """Return the guarded names that the source of ``module`` defines, imports, calls or passes on."""
    if not any(_may_use(source, module, name) for name in guarded):  # parsing every file would take seconds
        return set()

    nodes = list(ast.walk(ast.parse(source)))
    aliases = {node.asname or node.name: node.name for node in nodes if isinstance(node, ast.alias)}
    owners = {node.value for node in nodes if isinstance(node, ast.Attribute)}
    names = set()
    for node in nodes:
        if isinstance(node, ast.FunctionDef):
            names.add(f"{module}.{node.name}")
        elif isinstance(node, ast.ImportFrom):
            origin = _get_last_part(node.module or "")
            names.update(f"{origin}.{alias.name}" for alias in node.names)
        elif isinstance(node, ast.Attribute):
            owner = ast.unparse(node.value)
            origin = _get_last_part(aliases.get(owner, owner))
            names.update((f"{origin}.{node.attr}", f".{node.attr}"))
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in aliases:
            names.add(f".{aliases[node.func.id]}")
        elif isinstance(node, ast.Name) and node.id in aliases and node not in owners:  # a module as a value
            origin = _get_last_part(aliases[node.id])
            names.update(name for name in guarded if name.startswith(f"{origin}."))
    return names.intersection(guarded)


def _may_use(source: str, module: str, name: str) -> bool:
    origin, member = name.split(".")
    return member in source and (origin == module or origin in source)


def _get_last_part(dotted_name: str) -> str:
    return dotted_name.rpartition(".")[2]


@pytest.fixture(name="uses_by_file", scope="module")
def _uses_by_file() -> dict[str, set[str]]:
    guarded = _read_guarded_names()
    uses_by_file = {}
    for directory in ("plugins", "agent", "roles", "playbooks"):
        for path in (ROOT / directory).rglob("*.py"):
            uses = _find_uses(path.read_text(), path.stem, guarded)
            if uses:
                uses_by_file[str(path.relative_to(ROOT)).removeprefix(HOST_CODE)] = uses
    return uses_by_file


def test_only_listed_files_use_guarded_functions(uses_by_file):
    listed = _read_listed_files()
    unlisted = {file: uses for file, uses in uses_by_file.items() if file not in listed}
    assert unlisted == {}, f"leave the secret to a listed file, or add these files and their purpose to {PAGE}"


def test_every_listed_file_uses_a_guarded_function(uses_by_file):
    assert _read_listed_files() - uses_by_file.keys() == set()


def test_no_guarded_function_was_renamed(uses_by_file):
    used = set().union(*uses_by_file.values())
    functions = {name for name in _read_guarded_names() if not name.startswith(".")}
    assert functions - used == set()


def test_controller_code_only_serializes_the_ephemeral_key_of_the_layer(uses_by_file):
    on_controller = {file: uses for file, uses in uses_by_file.items() if not file.startswith(("_", "agent/"))}
    assert on_controller == {"plugins/plugin_utils/_custody/approvals/layered_approvals.py": {"post_quantum_keys.dump"}}


@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("from a import file as key_file\nkey_file.serialize(key)", "file.serialize"),
        ("from a.shares_combine import combine as join", "shares_combine.combine"),
        ("import a.pkcs8 as codec\nmap(codec.encode, keys)", "pkcs8.encode"),
        ("def run():\n  import a.open_key\n  a.open_key.combine_and_decrypt()", "open_key.combine_and_decrypt"),
        ("def load():\n  from a import pkcs12_write\n  return pkcs12_write\nload().write()", "pkcs12_write.write"),
        ("load(path).private_bytes_raw()", ".private_bytes_raw"),
        ("print(keys[0].pkcs8)", ".pkcs8"),
        ("from a.pkcs12 import serialize_key_and_certificates as dump\ndump()", ".serialize_key_and_certificates"),
        ("from a import Shamir\nShamir.split(2, 3, kek)", "Shamir.split"),
        ("from a import cms_open\ncms_open.decrypt(envelope, key)", "cms_open.decrypt"),
    ],
)
def test_the_search_finds_other_spellings(source, name):
    assert name in _find_uses(source, "new_file", _read_guarded_names())
