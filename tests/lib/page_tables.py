# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tables in docs/ that come from the code.

    tests/tools/with-env python tests/lib/page_tables.py    # writes them

Each stands in its page between two marks with its name. ``tests/unit/test_pages.py`` fails when a page is behind.
"""

from __future__ import annotations

import inspect
import re
import sys
from collections.abc import Iterable
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(CHECKOUT / ".build" / "collections"))

from ansible_collections.keyops.lifecycle.plugins.module_utils import _errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import eligibility
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds

#: A step in the docstring of eligibility.py: number, class, and text with its indented lines.
_STEP = re.compile(r"^ ?(\d+)\. (\w+): (.+(?:\n {4}.+)*)", re.MULTILINE)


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


#: Page and name of each table, with what makes it.
TABLES = {("usage.md", "refusals"): refusals, ("audit.md", "findings"): findings, ("errors.md", "errors"): errors}


def updated(page: str, text: str) -> str:
    """The text of a page with its tables as the code has them.

    Raises:
        ValueError: the marks of a table are not in the page.
    """
    for (owner, name), make in TABLES.items():
        if owner == page:
            start, end = f"<!-- {name}: made by tests/lib/page_tables.py -->\n", f"<!-- end of {name} -->\n"
            before, opened, rest = text.partition(start)
            dummy_old, closed, after = rest.partition(end)
            if not (opened and closed):
                raise ValueError(f"docs/reference/{page} lacks the marks {start.strip()} and {end.strip()}")
            text = f"{before}{start}\n{make()}\n{end}{after}"
    return text


def _markdown(text: str) -> str:
    """In one line; a single sentence stands in its cell without a full stop."""
    line = " ".join(text.split()).replace("``", "`")
    return line if ". " in line else line.removesuffix(".")


def _table(header: list[str], rows: Iterable[list[str]]) -> str:
    lines = [f"| {' | '.join(cells)} |\n" for cells in (header, *rows)]
    return "".join([lines[0], "|---" * len(header) + "|\n", *lines[1:]])


if __name__ == "__main__":
    for page in sorted({page for page, dummy_name in TABLES}):
        path = CHECKOUT / "docs" / "reference" / page
        path.write_text(updated(page, path.read_text()))
