# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The pages: their tables come from the code, their links lead somewhere, and files that pages and code name exist."""

from __future__ import annotations

import fnmatch
import itertools
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import page_tables
import pytest
import yaml
from manual.tutorial import read_sections

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import variable_names

CHECKOUT = Path(__file__).resolve().parents[2]
#: Every file of the project, as Git knows it: new ones too, and nothing that was built.
FILES = [
    CHECKOUT / name
    for name in subprocess.check_output(
        ["git", "-c", f"safe.directory={CHECKOUT}", "ls-files", "--cached", "--others", "--exclude-standard"],
        cwd=CHECKOUT,
        text=True,
    ).splitlines()
    if (CHECKOUT / name).is_file()
]
PAGES = [path for path in FILES if path.suffix == ".md"]
_CODE = re.compile(r"```.*?```", re.DOTALL)
_LINK = re.compile(r"\]\(([^)\s]+)\)")
_NAMED = re.compile(r"\bdocs/[\w/-]+\.\w+")
_COMMENT = re.compile(r'""".*?"""|#[^\n]*', re.DOTALL)
#: A file of the source, with as many of its folders as the text gives; "NAME.py" stands for any.
_SOURCE = re.compile(r"(?<![\w*/.<>{}$-])(?!(?:[\w.-]+/)*NAME\.)(?:[\w.-]+/)*[\w-]+\.(?:py|pl|j2|css|js)\b(?![\w/])")
#: The pages that describe the source tree.
_TREE_PAGES = ["CONTRIBUTING.md", "docs/architecture.md"]
_TREE_PAGES += [str(page.relative_to(CHECKOUT)) for page in PAGES if page.is_relative_to(CHECKOUT / "docs/internals")]
_INLINE_CODE = re.compile(r"`[^`]+`")
_WORD = re.compile(r"[\w./*-]+")
#: A word with a slash, with a file's suffix, or with the underscore of a private directory.
_TREE_NAME = re.compile(r".*\w/.*|.+\.(?:py|yml|md|j2|toml|json|txt|sh)|_[a-z]\w*")
#: How the paths begin that are not in the tree: absolute paths, built files, and prefixes in the vault.
_OUTSIDE_TREE = ("/", ".build/", "freezes/", "places/", "signing/")
#: The file that the reader of CONTRIBUTING.md writes as an exercise.
_EXERCISE = "changelogs/fragments/mailto-names.yml"


@pytest.mark.parametrize("page", page_tables.PAGES)
def test_tables_are_those_of_the_code(page: str) -> None:
    text = (CHECKOUT / page).read_text()
    remedy = "run tests/tools/with-env python tests/lib/page_tables.py"
    assert page_tables.update_page(page, text) == text, remedy


def list_internal_plugins() -> set[str]:
    plugins = CHECKOUT.glob("plugins/*/*.py")
    return {path.stem for path in plugins if re.search(r"^short_description: \W*Internal: ", path.read_text(), re.M)}


def test_exactly_the_internal_plugins_are_marked() -> None:
    internal = (CHECKOUT / page_tables.MODULES_PAGE).read_text().split("## Internal plugins\n")[1]
    assert set(re.findall(r"`(\w+)`", internal)) == list_internal_plugins()


def test_every_internal_plugin_has_a_caller() -> None:
    task_files = [*CHECKOUT.glob("roles/**/*.yml"), *CHECKOUT.glob("playbooks/**/*.yml")]
    tasks = "\n".join(path.read_text() for path in task_files)
    calls = (CHECKOUT / "plugins/plugin_utils/_roles/errands/calls.py").read_text()
    called = {*re.findall(r"keyops\.lifecycle\.(\w+)", tasks), *re.findall(r'Call\("(\w+)"', calls)}
    assert list_internal_plugins() - called == set()


@pytest.mark.parametrize("role", page_tables.ROLES)
def test_the_example_of_a_role_sets_its_required_variables_and_no_unknown_ones(role: str) -> None:
    example = (CHECKOUT / "roles" / role / "README.md").read_text().split("```yaml\n")[1].split("```")[0]
    (play,) = yaml.safe_load(example)
    options = page_tables.read_entry_points(role)["main"]["options"]
    assert f"keyops.lifecycle.{role}" in play["roles"]
    assert {name for name in options if options[name].get("required")} <= set(play.get("vars", {})) <= set(options)


def test_the_list_of_playbooks_names_variables_that_users_can_set() -> None:
    named = set(re.findall(r"\bkeyops_\w+", (CHECKOUT / "docs/reference/playbooks.md").read_text()))
    assert len(named) > 50
    assert named - variable_names.list_settable() == set()


def test_every_refusal_of_a_key_is_in_the_table() -> None:
    classes = {cls.__name__ for cls in errors.ArchiveRefusal.__subclasses__()} - {"DestroyedRefused"}
    for name in ("HandoverDeclinedRefused", "RecoveryGroupRefused"):
        assert f"| `{name}` |" in (CHECKOUT / "docs/reference/errors.md").read_text()
        classes.remove(name)  # not about usage, so only the list of all errors has it
    assert classes <= set(re.findall(r"\w+Refused|EvidenceNotReadable", page_tables.render_refusals()))


def anchors(page: Path) -> set[str]:
    """What a link may name behind ``#``, as GitHub makes it from the headings."""
    headings = re.findall(r"^#+ (.+)$", _CODE.sub("", page.read_text()), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def broken_links(page: Path) -> Iterator[str]:
    for link in _LINK.findall(_CODE.sub("", page.read_text())):
        name, dummy_mark, anchor = link.partition("#")
        if ":" in name:
            continue
        target = page.parent / name if name else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            yield f"{page.relative_to(CHECKOUT)}: {link}"


def test_links_lead_to_pages_and_headings() -> None:
    assert [link for page in PAGES for link in broken_links(page)] == []


def test_the_code_names_pages_that_exist() -> None:
    named = [
        (path, name)
        for path in FILES
        if path.suffix in {".py", ".yml", ".j2", ".sh", ".md"} and path.parts[-2] != "generator"
        for name in _NAMED.findall(path.read_text())
    ]
    assert len(named) > 50
    assert [f"{path.relative_to(CHECKOUT)}: {name}" for path, name in named if not (CHECKOUT / name).exists()] == []


def prose(path: Path) -> str:
    """A page without its examples; of Python, docstrings and comments."""
    text = path.read_text()
    return _CODE.sub("", text) if path.suffix == ".md" else "\n".join(_COMMENT.findall(text))


def test_named_source_files_exist() -> None:
    endings = {
        "/".join(path.relative_to(CHECKOUT).parts[start:])
        for path in FILES
        for start in range(len(path.relative_to(CHECKOUT).parts))
    }
    named = [(path, name) for path in FILES if path.suffix in {".md", ".py"} for name in _SOURCE.findall(prose(path))]
    assert len(named) > 100
    assert [f"{path.relative_to(CHECKOUT)}: {name}" for path, name in named if name not in endings] == []


@pytest.fixture(scope="module")
def tree_names() -> set[str]:
    """Every file and directory, with any number of its parents, and the name of every Python module."""
    names = {path.stem for path in FILES if path.suffix == ".py"}
    for path in FILES:
        parts = path.relative_to(CHECKOUT).parts
        for start, end in itertools.combinations(range(len(parts) + 1), 2):
            names.add("/".join(parts[start:end]))
    return names


@pytest.fixture(scope="module")
def private_functions() -> set[str]:
    sources = [path.read_text() for path in FILES if path.suffix == ".py" and path.is_relative_to(CHECKOUT / "plugins")]
    return set(re.findall(r"def (_\w+)", "\n".join(sources)))


def find_stale_names(pieces: list[str], known: set[str]) -> set[str]:
    """Return the names of files and directories in these pieces of code that are unknown. "NAME" stands for any."""
    stale = set()
    for word in _WORD.findall("\n".join(pieces)):
        word = word.removeprefix("./").rstrip(".")
        if not _TREE_NAME.fullmatch(word) or word.startswith(_OUTSIDE_TREE) or word == _EXERCISE:
            continue
        pattern = word.rstrip("/").replace("NAME", "*")
        if pattern not in known and not fnmatch.filter(known, pattern):
            stale.add(word)
    return stale


@pytest.mark.parametrize("page", _TREE_PAGES)
def test_diagrams_and_code_name_files_and_directories_that_exist(page, tree_names, private_functions) -> None:
    text = (CHECKOUT / page).read_text()
    in_blocks = find_stale_names(_CODE.findall(text), tree_names)
    # Only a sentence may name a function: in a diagram, a function _archive would hide that the directory is gone.
    in_sentences = find_stale_names(_INLINE_CODE.findall(_CODE.sub("", text)), tree_names) - private_functions
    assert sorted(in_blocks | in_sentences) == []


def test_stale_names_of_every_form_are_found(tree_names) -> None:
    stale = {"_gone", "plugins/gone/", "_state/sealing", "gone.yml", "plugins/gone/NAME.py"}
    present = {"_state", "plugins/action/", "_state/vault", "galaxy.yml", "plugins/action/NAME.py", ".build/venv"}
    assert find_stale_names([", ".join(stale | present)], tree_names) == stale


def test_every_module_role_and_playbook_has_its_row() -> None:
    playbooks, modules = (CHECKOUT / page_tables.MODULES_PAGE).read_text().split("\n## Roles\n")
    kinds = [CHECKOUT / "plugins" / kind for kind in ("modules", "filter", "test", "lookup", "callback")]
    names = [path.stem for path in FILES if path.parent in kinds and not path.stem.startswith("_")]
    names += {path.relative_to(CHECKOUT).parts[1] for path in FILES if path.is_relative_to(CHECKOUT / "roles")}
    assert [name for name in names if f"`{name}`" not in modules] == []
    names = [path.stem for path in FILES if path.parent == CHECKOUT / "playbooks" and path.suffix == ".yml"]
    assert [name for name in names if f"| `{name}` |" not in playbooks] == []


@pytest.mark.parametrize("section", ["Keys and CSRs", "ACME", "Your own CA", "Installation and renewal"])
def test_the_options_of_other_tools_are_translated_to_options_that_exist(section: str) -> None:
    schema = (CHECKOUT / "schemas/inventory.schema.json").read_text()
    known = set(re.findall(r'"(\w+)"', schema))
    known.update(path.stem for path in CHECKOUT.glob("playbooks/*.yml"))

    comparison = read_sections("docs/how-to/move-in.md")["Coming from community.crypto or certbot"]
    text = comparison.split(f"### {section}\n")[1].split("\n### ")[0]
    last_column = "\n".join(re.findall(r"([^|]*)\|$", text, re.MULTILINE))
    named = set(re.findall(r"`(?:request\.)?([a-z][a-z_]+)(?:`|: )", last_column))
    assert len(named) > 4
    assert named - known == set()
