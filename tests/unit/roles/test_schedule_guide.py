# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The play of docs/how-to/schedule-archival.md describes jobs that the role schedule accepts."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from manual.tutorial import read_blocks

from ansible_collections.keyops.lifecycle.plugins.filter.cron_problem import explain_cron_problem

CHECKOUT = Path(__file__).parents[3]
PAGE = "docs/how-to/schedule-archival.md"
(PLAY,) = yaml.safe_load(*read_blocks(PAGE, "2. Describe the jobs", "yaml"))
FIRST_JOBS = PLAY["vars"]["keyops_schedule_jobs"]
JOBS = FIRST_JOBS + yaml.safe_load(*read_blocks(PAGE, "With a vault", "yaml"))


def test_a_user_without_a_vault_schedules_only_apply() -> None:
    assert [job["playbook"] for job in FIRST_JOBS] == ["keyops.lifecycle.apply"]


def test_the_variables_match_the_argument_spec() -> None:
    specs = yaml.safe_load((CHECKOUT / "roles/schedule/meta/argument_specs.yml").read_text())
    options = specs["argument_specs"]["main"]["options"]
    variables = {name: value for name, value in PLAY["vars"].items() if name.startswith("keyops_")}
    variables["keyops_schedule_jobs"] = JOBS
    assert ArgumentSpecValidator(options).validate(variables).error_messages == []


@pytest.mark.parametrize("job", JOBS, ids=lambda job: job["name"])
def test_each_job_has_a_playbook_and_a_valid_cron_schedule(job: dict) -> None:
    playbook = job["playbook"].removeprefix("keyops.lifecycle.")
    assert (CHECKOUT / "playbooks" / f"{playbook}.yml").is_file()
    assert explain_cron_problem(job["cron"]) == ""


def test_the_pattern_is_that_of_the_example_role() -> None:
    defaults = yaml.safe_load((CHECKOUT / "examples/team/roles/website/defaults/main.yml").read_text())
    section = "Archive the keys that an application generates"
    (item,) = yaml.safe_load(*read_blocks("docs/how-to/archive-a-key.md", section, "yaml"))
    assert item in defaults["website_keyops_keys"]
