# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No role or playbook evaluates all of ``keyops_vault``, which would require the secrets of every duty."""

from __future__ import annotations

import importlib.resources
import json
import re
from pathlib import Path

import jsonschema
import pytest
import yaml

CHECKOUT = Path(__file__).parents[3]
SPECS = sorted(CHECKOUT.glob("roles/*/meta/argument_specs.yml"))
FILES = [*CHECKOUT.glob("playbooks/**/*.yml"), *CHECKOUT.glob("roles/*/*/*.yml")]


def find_files(pattern: str) -> set[str]:
    return {str(path.relative_to(CHECKOUT)) for path in FILES if re.search(pattern, path.read_text())}


def test_templates_use_the_lookup() -> None:
    direct_use = r"\bkeyops_vault(?: \}\}| \|| is (?:not )?defined|\[|\.(?!logins)\w)|default\(keyops_vault\)"
    assert find_files(direct_use) == {
        "roles/testing/tasks/main.yml",  # refuses any vault but its own
    }


def test_no_template_evaluates_the_credentials_of_disks() -> None:
    assert not find_files(r"(?m)(?:\{\{|when:|^ +or ).*(?<!'declared_as': ')\bkeyops_disks\b")


@pytest.mark.parametrize("path", SPECS, ids=lambda path: path.parents[1].name)
def test_argument_specs_list_it_only_as_an_alias(path: Path) -> None:
    """Without the alias, Ansible would refuse it as a role parameter."""
    content = yaml.safe_load(path.read_text())
    options = content["argument_specs"]["main"]["options"]
    assert "keyops_vault" not in options
    if "__keyops_vault" in options:
        assert options["__keyops_vault"].pop("aliases") == ["keyops_vault"]
    if "__keyops_policy" in options:
        assert options["__keyops_policy"].pop("aliases") == ["keyops_policy"]
    if "__keyops_keys" in options:
        assert options["__keyops_keys"].pop("aliases") == ["keyops_keys"]
    assert "keyops_disks" not in options
    if "__keyops_disks" in options:
        assert options["__keyops_disks"].pop("aliases") == ["keyops_disks"]
    schema = importlib.resources.files("ansiblelint") / "schemas/role-arg-spec.json"
    jsonschema.validate(content, json.loads(schema.read_text()))
