# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tables in docs/ and in the roles' READMEs that come from the code.

    tests/tools/with-env python tests/lib/page_tables.py    # writes them

Each is between two marks with its name. In the list of modules, the rows are written by hand and the column "Purpose"
is generated. ``tests/unit/test_pages.py`` fails when a page is out of date.
"""

from __future__ import annotations

import inspect
import json
import re
import shutil
import sys
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Any

import yaml

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(CHECKOUT / ".build" / "collections"))

from ansible_collections.keyops.lifecycle.plugins.module_utils import _errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import eligibility
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import readme

#: A step in the docstring of eligibility.py: number, class, and text with its indented lines.
_STEP = re.compile(r"^ ?(\d+)\. (\w+): (.+(?:\n {4}.+)*)", re.MULTILINE)
#: Ansible's markup for code, values, options, environment variables, modules and return values.
_MARKUP = re.compile(r"\b(?:[CVOEM]|RV)\(((?:\\.|[^)\\])*)\)")
#: A table of plugins or roles: its kind, and its rows.
_LISTING = re.compile(r"^\| (Module|Role|Filter|Test|Lookup) \| Purpose \|.*\n(?:\|.*\n)+", re.MULTILINE)
_LISTED = re.compile(r"^(\| \[?`(\w+)`[^|]*\|)[^|]*", re.MULTILINE)


def refusals() -> str:
    """What refuses to archive a key, in the order in which it is judged."""
    steps = _STEP.findall(eligibility.__doc__ or "")
    rows = ([number, f"`{name}`", _markdown(text)] for number, name, text in steps)
    return _table(["step", "class", "when"], rows)


def findings() -> str:
    """Every kind of finding of the fleet audit."""
    rows = ([kind.id, f"`{kind.slug}`", kind.severity, kind.title, kind.remedy] for kind in finding_kinds.KINDS)
    return _table(["ID", "slug", "severity", "what", "remedy"], rows)


def errors() -> str:
    """Every class of error, in the order of the tree."""
    classes = [cls for cls in vars(_errors).values() if isinstance(cls, type) and issubclass(cls, _errors.KeyopsError)]
    rows = (
        [f"`{cls.__name__}`", f"`{_kind(cls)}`", _markdown(inspect.getdoc(cls) or "")]
        for cls in classes
        if cls is not _errors.KeyopsError
    )
    return _table(["class", "kind", "meaning"], rows)


def _kind(cls: type) -> str:
    """The class below the root that a class belongs to."""
    return cls.__mro__[cls.__mro__.index(_errors.KeyopsError) - 1].__name__


def entry_points(role: str) -> dict[str, Any]:
    return yaml.safe_load((CHECKOUT / "roles" / role / "meta" / "argument_specs.yml").read_text())["argument_specs"]


def purpose(role: str) -> str:
    """What a role does, and what its other entry points do."""
    paragraphs = []
    for name, entry in entry_points(role).items():
        lead = "" if name == "main" else f"With `tasks_from: {name}.yml`: "
        paragraphs += [f"{lead}{entry['short_description']}.", _from_markup(entry["description"], "\n\n")]
    return "\n\n".join(paragraphs) + "\n"


def variables(role: str) -> str:
    """The variables of all entry points of a role."""
    options = {name: option for entry in entry_points(role).values() for name, option in entry["options"].items()}
    rows = (
        [
            f"`{name}`",
            option.get("type", "str"),
            _default(option),
            _from_markup(option["description"], "<br>").replace("|", "\\|"),
        ]
        for name, option in options.items()
    )
    return _table(["Variable", "Type", "Default", "Description"], rows)


def _default(option: dict[str, Any]) -> str:
    if option.get("required"):
        return "required"
    return f"`{json.dumps(option['default'])}`".replace("|", "\\|") if "default" in option else ""


def _from_markup(description: str | list[str], separator: str) -> str:
    paragraphs = [description] if isinstance(description, str) else description
    text = separator.join(" ".join(paragraph.split()) for paragraph in paragraphs)
    return _MARKUP.sub(lambda match: "`" + re.sub(r"\\(.)", r"\1", match[1]) + "`", text)


def _summary(kind: str, name: str) -> str:
    if kind == "Role":
        return entry_points(name)["main"]["short_description"]
    source = CHECKOUT / "plugins" / ("modules" if kind == "Module" else kind.lower()) / f"{name}.py"
    return yaml.safe_load(source.read_text().split('DOCUMENTATION = r"""')[1].split('"""')[0])["short_description"]


def _with_summaries(table: re.Match[str]) -> str:
    return _LISTED.sub(lambda row: f"{row[1]} {_summary(table[1], row[2])} ", table[0])


ROLES = sorted(path.parents[1].name for path in CHECKOUT.glob("roles/*/meta/argument_specs.yml"))
#: Page and name of each table, with what generates it.
TABLES: dict[tuple[str, str], Callable[[], str]] = {
    ("docs/reference/usage.md", "refusals"): refusals,
    ("docs/reference/audit.md", "findings"): findings,
    ("docs/reference/errors.md", "errors"): errors,
    **{
        (f"roles/{role}/README.md", part.__name__): partial(part, role)
        for role in ROLES
        for part in (purpose, variables)
    },
}
MODULES_PAGE = "docs/reference/modules.md"
PAGES = sorted({MODULES_PAGE, *(page for page, dummy_name in TABLES)})


def updated(page: str, text: str) -> str:
    """The text of a page with its tables as the code has them.

    Raises:
        ValueError: the marks of a table are not in the page.
    """
    for (owner, name), make in TABLES.items():
        if owner == page:
            start = f"<!-- {name}: made by tests/lib/page_tables.py -->\n"
            end = f"<!-- end of {name} -->\n"
            before, opened, rest = text.partition(start)
            dummy_old, closed, after = rest.partition(end)
            if not (opened and closed):
                raise ValueError(f"{page} lacks the marks {start.strip()} and {end.strip()}")
            text = f"{before}{start}\n{make()}\n{end}{after}"
    return _LISTING.sub(_with_summaries, text) if page == MODULES_PAGE else text


def _markdown(text: str) -> str:
    """In one line; a single sentence stands in its cell without a full stop."""
    line = " ".join(text.split()).replace("``", "`")
    return line if ". " in line else line.removesuffix(".")


def _table(header: list[str], rows: Iterable[list[str]]) -> str:
    lines = [f"| {' | '.join(cells)} |\n" for cells in (header, *rows)]
    return "".join([lines[0], "|---" * len(header) + "|\n", *lines[1:]])


if __name__ == "__main__":
    for page in PAGES:
        path = CHECKOUT / page
        path.write_text(updated(page, path.read_text()))
    for name in readme.NAMES:  # test_readme.py fails when a copy is behind
        shutil.copyfile(CHECKOUT / "docs" / name, CHECKOUT / "plugins/plugin_utils/_vault/pages" / f"{name}.txt")
