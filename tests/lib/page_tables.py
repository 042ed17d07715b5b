# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate the tables in docs/ and in the roles' READMEs, and the files in schemas/, from the code.

    tests/tools/with-env python tests/lib/page_tables.py    # writes them

Each table is between two HTML comments that contain its name. In the list of modules, the rows are written by hand and
the column "Purpose" is generated. ``tests/unit/test_pages.py`` fails when a page is out of date.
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
from typing import Any, Union, get_args, get_origin, get_type_hints

import yaml

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(CHECKOUT / ".build" / "collections"))

from manual import inventory_schema, policy_tables

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import eligibility
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import key_schema
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import declared_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue.entry import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import readme

#: A step in the docstring of eligibility.py: number, class, and text with its indented lines.
_STEP = re.compile(r"^ ?(\d+)\. (\w+): (.+(?:\n {4}.+)*)", re.MULTILINE)
#: Ansible's markup for code, values, options, environment variables, modules and return values.
_MARKUP = re.compile(r"\b(?:[CVOEM]|RV)\(((?:\\.|[^)\\])*)\)")
#: A table of plugins or roles: its kind, and its rows.
_LISTING = re.compile(r"^\| (Module|Role|Filter|Test|Lookup) \| Purpose \|.*\n(?:\|.*\n)+", re.MULTILINE)
#: The path of a page of the manual, formatted as code.
_PAGE_PATH = re.compile(r"`(docs/[\w/-]+\.md)`")
#: The first two cells of a row in a table of plugins or roles. The groups are the first cell and the name in it.
_LISTED = re.compile(r"^(\| \[?`(\w+)`[^|]*\|)[^|]*", re.MULTILINE)
#: The topics of the options of keyops_keys that users set.
_KEY_TOPICS = [topic for topic in get_args(key_schema.Topic) if topic != "internal"]
#: An option with more choices shows only its type.
_MOST_CHOICES = 5


def render_refusals() -> str:
    """Return the table of the reasons to refuse archiving a key, in the order in which they are checked."""
    steps = _STEP.findall(eligibility.__doc__ or "")
    rows = [[number, f"`{name}`", _render_cell(text)] for number, name, text in steps]
    return _render_table(["step", "class", "when"], rows)


def render_policy_checks() -> str:
    """Return the table of the changes that a policy restricts."""
    return _render_table(["when", "rules", "a violation is", "exceptions"], policy_tables.list_checks())


def render_findings() -> str:
    """Return the table of the kinds of audit finding."""
    rows = ([kind.id, f"`{kind.slug}`", kind.severity, kind.title] for kind in finding_kinds.KINDS)
    return _render_table(["ID", "slug", "severity", "what"], rows)


def render_messages() -> str:
    """Return the table of the catalogue's problems and refusals. Advice needs no page, since nobody accepts it."""
    rows = []
    for entry in entries.ENTRIES:
        if entry.kind is not Kind.ADVICE:
            can_be_accepted = "yes" if entry.is_acceptable else ""
            rows.append([f"`{entry.id}`", entry.kind.value, entry.title, entry.remedy, can_be_accepted])
    return _render_table(["ID", "kind", "what", "remedy", "can be accepted"], rows)


def render_risks() -> str:
    """Return the table of what wrong objects can cause. Kinds with the same risk and writers share a row."""
    groups: dict[tuple[str, str, str], list[str]] = {}
    for kind in kinds.KINDS:
        writers = ", ".join(sorted(kind.writers))
        path = re.sub("(<[^>]*>)+", "*", kind.path)
        groups.setdefault((writers, kind.risk.effect, kind.risk.limit), []).append(f"`{path}`")
    rows = ([", ".join(paths), *cells] for cells, paths in groups.items())
    return _render_table(["objects", "writers", "a wrong one can cause", "limit"], rows)


def render_errors() -> str:
    """Return the table of error classes, in the order of their definition."""
    rows = []
    for cls in vars(errors).values():
        is_error = isinstance(cls, type) and issubclass(cls, errors.KeyopsError)
        if is_error and cls is not errors.KeyopsError:
            rows.append([f"`{cls.__name__}`", f"`{_get_error_category(cls)}`", _render_cell(inspect.getdoc(cls) or "")])
    return _render_table(["class", "kind", "meaning"], rows)


def _get_error_category(cls: type) -> str:
    """Return the name of the direct subclass of KeyopsError that an error class is or derives from."""
    root_index = cls.__mro__.index(errors.KeyopsError)
    return cls.__mro__[root_index - 1].__name__


def render_key_options(topic: key_schema.Topic) -> str:
    """Return the table of one topic's options in the inventory variable ``keyops_keys``."""
    annotations = get_type_hints(key_schema.DeclaredKey)
    rows = []
    for name, option in key_schema.OPTIONS.items():
        if option.topic != topic:
            continue
        spec = _merge_key_specs(name)
        choices = list(key_schema.STATES) if name == "state" else spec.get("choices", [])  # no module has unmanaged
        kind = _render_key_type(annotations[name], choices)
        default = option.default or _render_key_default(spec.get("default"))
        rows.append([f"`{name}`", kind, default, _render_cell(option.description)])
    return _render_table(["option", "type", "default", "meaning"], rows)


def _merge_key_specs(name: str) -> dict[str, Any]:
    """Return what the modules that consume an option of ``keyops_keys`` specify for it. The first takes precedence."""
    merged: dict[str, Any] = {}
    for module in key_schema.OPTIONS[name].consumers:
        if module != "key_certificate":  # its items have no argument spec
            merged = {**declared_keys.get_suboptions(module).get(name, {}), **merged}
    return merged


def _render_key_type(annotation: Any, choices: list[str]) -> str:
    """Return the table cell that shows an option's type, or its choices if they are few."""
    if annotation is str and 0 < len(choices) <= _MOST_CHOICES:
        return ", ".join(f"`{choice}`" for choice in choices)
    if annotation is object:
        return "str or dict"
    if get_origin(annotation) is Union:
        return " or ".join(_render_key_type(member, []) for member in get_args(annotation))
    return (get_origin(annotation) or annotation).__name__


def _render_key_default(default: object) -> str:
    """Return the table cell that shows a default as YAML. No default and an empty list give an empty cell."""
    if default is None or default == []:
        return ""
    return f"`{default}`" if isinstance(default, str) else f"`{json.dumps(default)}`"


def read_entry_points(role: str) -> dict[str, Any]:
    """Return a role's argument specs by entry point. An option with an alias is listed under that name."""
    text = (CHECKOUT / "roles" / role / "meta" / "argument_specs.yml").read_text()
    entries = yaml.load(text, yaml.CSafeLoader)["argument_specs"]
    for entry in entries.values():
        entry["options"] = {option.get("aliases", [name])[0]: option for name, option in entry["options"].items()}
    return entries


def render_purpose(role: str) -> str:
    """Return the Markdown description of a role and of its other entry points."""
    paragraphs = []
    for name, entry in read_entry_points(role).items():
        lead = "" if name == "main" else f"With `tasks_from: {name}.yml`: "
        paragraphs += [f"{lead}{entry['short_description']}.", _from_markup(entry["description"], "\n\n")]
    return "\n\n".join(paragraphs) + "\n"


def render_variables(role: str) -> str:
    """Return the table of the variables of all entry points of a role."""
    options = {}
    for entry in read_entry_points(role).values():
        options.update(entry["options"])

    rows = []
    for name, option in options.items():
        description = _from_markup(option["description"], "<br>").replace("|", "\\|")
        rows.append([f"`{name}`", option.get("type", "str"), _render_default(option), description])
    return _render_table(["Variable", "Type", "Default", "Description"], rows)


def _render_default(option: dict[str, Any]) -> str:
    """Return the table cell that shows an option's default."""
    if option.get("required"):
        return "required"
    if "default" not in option:
        return ""
    return f"`{json.dumps(option['default'])}`".replace("|", "\\|")


def _from_markup(description: str | list[str], separator: str) -> str:
    """Convert a description from Ansible markup to Markdown, and join its paragraphs with ``separator``.

    The path of a page becomes a link from a role's README.
    """
    paragraphs = [description] if isinstance(description, str) else description
    text = separator.join(" ".join(paragraph.split()) for paragraph in paragraphs)
    markdown = _MARKUP.sub(lambda match: "`" + re.sub(r"\\(.)", r"\1", match[1]) + "`", text)
    return _PAGE_PATH.sub(r"[\1](../../\1)", markdown)


def _read_short_description(kind: str, name: str) -> str:
    """Return the short description of a role or plugin."""
    if kind == "Role":
        return read_entry_points(name)["main"]["short_description"]
    directory = "modules" if kind == "Module" else kind.lower()
    source = (CHECKOUT / "plugins" / directory / f"{name}.py").read_text()
    documentation = source.split('DOCUMENTATION = r"""')[1].split('"""')[0]
    return yaml.safe_load(documentation)["short_description"]


def _with_summaries(table: re.Match[str]) -> str:
    """Return a Markdown table of plugins or roles, with their current short descriptions in the second column.

    ``table`` matches the whole table, and its group 1 is the kind of entry, such as "Module" or "Role".
    """
    return _LISTED.sub(lambda row: f"{row[1]} {_read_short_description(table[1], row[2])} ", table[0])


def _list_role_tables(roles: list[str]) -> dict[tuple[str, str], Callable[[], str]]:
    """Return the generators of the sections in the roles' READMEs, by page and section name."""
    tables = {}
    for role in roles:
        page = f"roles/{role}/README.md"
        tables[page, "purpose"] = partial(render_purpose, role)
        tables[page, "variables"] = partial(render_variables, role)
    return tables


def render_inventory_schema() -> str:
    """Return the JSON Schema of the inventory variables. The role provision's description of a shared one is used."""
    variables: dict[str, Any] = {}
    for role in [*ROLES, "provision"]:
        for entry in read_entry_points(role).values():
            variables.update(entry["options"])
    return json.dumps(inventory_schema.build(variables, _merge_key_specs), indent=2) + "\n"


ROLES = sorted(path.parents[1].name for path in CHECKOUT.glob("roles/*/meta/argument_specs.yml"))
#: The generator of each table, by page and table name.
TABLES: dict[tuple[str, str], Callable[[], str]] = {
    ("docs/reference/usage.md", "refusals"): render_refusals,
    ("docs/reference/status-and-audit.md", "findings"): render_findings,
    ("docs/reference/messages.md", "messages"): render_messages,
    ("docs/threat-model.md", "risks"): render_risks,
    ("docs/reference/errors.md", "errors"): render_errors,
    ("docs/reference/policy.md", "checks"): render_policy_checks,
    **{("docs/reference/keys.md", topic): partial(render_key_options, topic) for topic in _KEY_TOPICS},
    **_list_role_tables(ROLES),
}
#: The generator of each schema. The policy's is a copy, because editors' settings may name either path.
SCHEMAS: dict[str, Callable[[], str]] = {
    "schemas/inventory.schema.json": render_inventory_schema,
    "schemas/policy.schema.json": (CHECKOUT / "plugins/plugin_utils/_policy/policy.schema.json").read_text,
}
MODULES_PAGE = "docs/reference/playbooks.md"
PAGES = sorted({page for page, _name in TABLES} | {MODULES_PAGE})


def update_page(page: str, text: str) -> str:
    """Return the text of a page with its generated parts brought up to date.

    Raises:
        ValueError: The comments that delimit a table are missing from the page.
    """
    for (table_page, name), generate in TABLES.items():
        if table_page != page:
            continue
        start = f"<!-- {name}: made by tests/lib/page_tables.py -->\n"
        end = f"<!-- end of {name} -->\n"
        before, opened, rest = text.partition(start)
        _old_table, closed, after = rest.partition(end)
        if not (opened and closed):
            raise ValueError(f"{page} lacks the marks {start.strip()} and {end.strip()}")
        text = f"{before}{start}\n{generate()}\n{end}{after}"

    if page == MODULES_PAGE:
        return _LISTING.sub(_with_summaries, text)
    return text


def _render_cell(text: str) -> str:
    """Convert docstring text to a one-line Markdown table cell. A single sentence loses its full stop."""
    line = " ".join(text.split()).replace("``", "`")
    return line if ". " in line else line.removesuffix(".")


def _render_table(header: list[str], rows: Iterable[list[str]]) -> str:
    """Return a Markdown table with this header and these rows of cells."""
    lines = [f"| {' | '.join(cells)} |\n" for cells in (header, *rows)]
    lines.insert(1, "|---" * len(header) + "|\n")
    return "".join(lines)


if __name__ == "__main__":
    for page in PAGES:
        path = CHECKOUT / page
        path.write_text(update_page(page, path.read_text()))
    for name, render in SCHEMAS.items():
        (CHECKOUT / name).write_text(render())
    for name in readme.PAGE_NAMES:  # test_readme.py fails when a copy is out of date
        shutil.copyfile(CHECKOUT / "docs" / name, CHECKOUT / "plugins/plugin_utils/_state/vault/pages" / f"{name}.txt")
