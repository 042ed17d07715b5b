# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Variables next to a wrapper playbook are reported if the collection's plays lack them."""

from __future__ import annotations

import pytest
from ansible.parsing.dataloader import DataLoader

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import InventoryMistake
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_problems, wrapper_variables
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation.inventory_mistakes import (
    Host,
    check_wrapper_variables,
)

POLICY = {"group_vars/all.yml": "keyops_policy: default"}


@pytest.fixture
def check(tmp_path):
    def run(files, needs_policy=False, **variables):
        wrappers = {"site.yml": "- import_playbook: jobs/keys.yml", "jobs/keys.yml": "- import_playbook: a.b.c"}
        for name, text in {**wrappers, **files}.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        directories = wrapper_variables.list_directories([str(tmp_path / "site.yml")], ["web1,"])
        found = list(wrapper_variables.read(directories, {"web": ["web1"], "db": ["db1"]}, ["web1"], DataLoader()))
        with messages.hold() as reported:
            check_wrapper_variables(found, lambda name: Host(name, variables, variables.get), needs_policy, 1)
        return [problem.text for problem in run_problems.read()] + [message.format() for message in reported]

    return run


@pytest.mark.parametrize(
    "path", ["group_vars/all", "group_vars/web/a.yml", "host_vars/web1.yaml", "jobs/host_vars/web1"]
)
def test_an_ignored_variable_is_named_without_its_value(check, path):
    (problem,) = check({path: "own: 1\nkeyops_vault: !vault hunter2"})
    assert problem.startswith("web1: keyops_vault in ")
    assert f"{path} is ignored" in problem
    assert "hunter2" not in problem


def test_other_hosts_and_present_variables_are_not_reported(check):
    others = {"group_vars/db.yml": "keyops_keys: []", "host_vars/db1": "keyops_keys: []", "host_vars/web1": ""}
    assert check({**POLICY, **others}, keyops_policy="default") == []


@pytest.mark.parametrize("text", ["$ANSIBLE_VAULT;1.1;AES256\n00", "a: [b"])
def test_a_file_that_was_not_searched_is_named(check, text):
    assert "web.yml" in check({**POLICY, "group_vars/web.yml": text})[1]


def test_strict_mode_fails_only_for_a_needed_policy(check):
    strict = {"keyops_strict": True, "keyops_keys": []}
    assert check({"group_vars/all.yml": "keyops_issuer: {}"}, needs_policy=True, **strict)
    assert check(POLICY, **strict)
    assert check(POLICY, needs_policy=True, keyops_keys=[])
    with pytest.raises(InventoryMistake, match="keyops_policy"):
        check(POLICY, needs_policy=True, **strict)
