# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The collection knows its own variables, and which of them was meant."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import variable_names

ROOT = Path(__file__).parents[5]
OPTIONS = {
    option.get("aliases", [name])[0]
    for path in (ROOT / "roles").glob("*/meta/argument_specs.yml")
    for name, option in yaml.safe_load(path.read_text())["argument_specs"]["main"]["options"].items()
}
#: Released plays may read these, although no page names them.
RELEASED = {
    "keyops_request",  # an input of the role testing
}


def made_by(path: Path) -> set[str]:
    """The variables that a file of a role or playbook sets."""
    content = yaml.safe_load(path.read_text())
    return set(content if path.parent.name in ("vars", "defaults") else find_assigned(content))


def find_assigned(part: object) -> Iterator[str]:
    for item in part if isinstance(part, list) else []:
        yield from find_assigned(item)
    for name, value in part.items() if isinstance(part, dict) else []:
        if name in ("vars", "ansible.builtin.set_fact"):
            yield from value
        elif name == "ansible.builtin.set_stats":
            yield from value["data"]
        elif name in ("register", "loop_var", "index_var"):
            yield value
        yield from find_assigned(value)


def test_roles_and_playbooks_set_no_public_name_that_is_undocumented() -> None:
    pages = (ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("roles/*/meta/argument_specs.yml"))
    offered = {name for path in pages for name in re.findall(r"\bkeyops_\w+", path.read_text())}
    files = (*ROOT.glob("roles/*/*/*.yml"), *ROOT.glob("playbooks/**/*.yml"))
    public = {name for path in files for name in made_by(path) if name.startswith("keyops_")}
    assert public - offered == RELEASED, "document the variable, or begin its name with __keyops_"


def test_users_set_what_argument_specs_have_and_what_playbooks_use_without_making_it() -> None:
    settable = variable_names.list_settable()
    assert settable >= OPTIONS
    assert {"keyops_hosts", "keyops_host", "keyops_request_places", "keyops_migrate_source"} <= settable
    internal = {name for path in (ROOT / "playbooks").glob("*.yml") for name in made_by(path)} - OPTIONS
    assert internal
    assert not internal & settable


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        *(("keyops_recovery_group", "keyops_recovery_groups"), ("keyops_key", "keyops_keys")),
        *(("keyops_vualt", "keyops_vault"), ("keyops_request_place", "keyops_request_places")),
        ("keyops_rotation_certify", "keyops_issuer"),
        *(("keyops_mail_domain", ""), ("keyops_foo", "")),
    ],
)
def test_the_nearest_name(written: str, meant: str) -> None:
    assert variable_names.find_unknown({written: None}) == [written]
    assert variable_names.find_nearest(written) == meant


def test_known_internal_and_registered_variables_are_no_mistakes() -> None:
    known = dict.fromkeys((*OPTIONS, "keyops_rotation", "keyops_switched", "__keyops_row", "ansible_host"))
    assert variable_names.find_unknown({**known, "keyops_mine": {"changed": False, "results": []}}) == []


def test_every_documented_variable_may_be_set() -> None:
    """The test includes ``given``, because any name that a role mentions is known until a user sets it."""
    schema = (ROOT / "schemas/inventory.schema.json").read_text()
    in_schema = set(re.findall(r'"(keyops_\w+)": \{', schema))
    assert "keyops_disks" in in_schema
    documented = dict.fromkeys(in_schema | OPTIONS)
    assert variable_names.find_unknown(documented, given=documented) == []


def test_a_fact_of_the_collection_is_no_mistake() -> None:
    facts: dict[str, object] = {"keyops_age_recipients": {}}
    assert variable_names.find_unknown(facts, given=facts) == []


def test_the_result_of_a_task_that_could_not_start_is_no_mistake() -> None:
    results = {"keyops_rotation": {"failed": True, "msg": "a template has failed"}}
    assert variable_names.find_unknown(results, given=results) == []
