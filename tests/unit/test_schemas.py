# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The schemas for editors are current, accept the manual's examples, and reject mistakes."""

from __future__ import annotations

import json
import re
import textwrap
from collections.abc import Iterator
from pathlib import Path

import jsonschema
import page_tables
import pytest
import yaml

CHECKOUT = Path(__file__).resolve().parents[2]
SCHEMA = json.loads((CHECKOUT / "schemas" / "inventory.schema.json").read_text())
VALIDATOR = jsonschema.Draft7Validator(SCHEMA)
_YAML_BLOCK = re.compile(r"^ *```ya?ml\n(.*?)^ *```", re.DOTALL | re.MULTILINE)


class Loader(yaml.CSafeLoader):
    """Reads ``!vault`` as an editor does: as the string that follows the tag."""


Loader.add_constructor("!vault", Loader.construct_scalar)


def list_examples() -> Iterator[tuple[Path, str]]:
    """Yield each YAML example in the manual, and each file of the example project."""
    for page in [CHECKOUT / "README.md", *CHECKOUT.glob("docs/**/*.md"), *CHECKOUT.glob("roles/*/README.md")]:
        for block in _YAML_BLOCK.findall(page.read_text()):
            yield page, textwrap.dedent(block)
    for path in [*CHECKOUT.glob("examples/**/*.yml"), *CHECKOUT.glob("docs/**/*.yml")]:
        yield path, path.read_text()


def list_variable_sets(node: object) -> Iterator[dict[str, object]]:
    """Yield the dictionaries that set variables of the collection, such as the ``vars`` of a play."""
    if isinstance(node, dict):
        if any(str(name).startswith("keyops_") for name in node):
            yield node
        node = list(node.values())
    if isinstance(node, list):
        for child in node:
            yield from list_variable_sets(child)


@pytest.mark.parametrize("name", page_tables.SCHEMAS)
def test_the_schemas_are_current(name: str) -> None:
    is_current = (CHECKOUT / name).read_text() == page_tables.SCHEMAS[name]()
    assert is_current, "run tests/tools/with-env python tests/lib/page_tables.py"


def test_every_example_in_the_manual_is_valid() -> None:
    problems = []
    count = 0
    for path, text in list_examples():
        documents = list(yaml.load_all(text, Loader)) if "keyops_" in text else []
        for variables in list_variable_sets(documents):
            count += 1
            errors = [jsonschema.exceptions.best_match([error]) for error in VALIDATOR.iter_errors(variables)]
            problems += [f"{path.relative_to(CHECKOUT)}: {error.json_path}: {error.message}" for error in errors]
    assert not problems, "\n".join(problems)
    assert count > 50


@pytest.mark.parametrize(
    "text",
    [
        "keyops_keys: '{{ web_keys + mail_keys }}'",
        "keyops_keys: ['{{ web }}', {key: /a, usage: '{{ usage }}', request: '{{ csr }}', reuse_key: '{{ reuse }}'}]",
        "keyops_minimum_threshold: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  3132",
        "{keyops_issuer: self_signed, keyops_keys: [{key: /a, purpose: tls_server, names: [a], reload: nginx}]}",
        "{nginx_port: 443, cluster: {hosts: [a, b], vars: 3}}",
    ],
)
def test_templates_encrypted_values_and_other_variables_are_accepted(text: str) -> None:
    VALIDATOR.validate(yaml.load(text, Loader))


@pytest.mark.parametrize(
    "text",
    [
        "keyops_keys: [{key: /a, usage: tls}]",
        "keyops_keys: [{key: /a, purpose: tls}]",
        "keyops_keys: [{key: /a, size: 2048}]",
        "keyops_keys: [{path: /a}]",
        "keyops_keys: [{key: /a, request: {common_name: a}}]",
        "keyops_issuer: {acme: {url: x}}",
        "all: {children: {web: {hosts: {web1: {keyops_strict: maybe}}}}}",
    ],
)
def test_mistakes_are_rejected(text: str) -> None:
    assert not VALIDATOR.is_valid(yaml.load(text, Loader))


def test_every_variable_and_option_of_a_key_has_a_description() -> None:
    options = {**SCHEMA["$defs"]["variables"]["properties"], **SCHEMA["$defs"]["key"]["properties"]}
    assert [name for name, option in options.items() if not option.get("description")] == []


def test_the_schema_is_valid() -> None:
    jsonschema.Draft7Validator.check_schema(SCHEMA)
