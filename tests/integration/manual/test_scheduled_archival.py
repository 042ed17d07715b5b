# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install the jobs of docs/how-to/schedule-archival.md for cron, and start each with the page's command."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from manual.tutorial import read_blocks
from plays import story
from rotation.scheduling import ScheduleController, read_objects

pytestmark = pytest.mark.full


def test_the_jobs_archive_a_key_and_succeed(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path)
    (tmp_path / "desk").mkdir()
    desk = ScheduleController(tmp_path / "desk", scene)
    host = scene.machine("mail1")
    # Another vault, because events of this process are not signed.
    scene.generate(story.Machine(host.name, host.folder, tmp_path / "elsewhere.db"))
    inventory = desk.inventory(host, ["mail.key"], scene.vault_path)

    def load_example(section: str) -> list[dict]:
        (example,) = read_blocks("docs/how-to/schedule-archival.md", section, "yaml")
        example = example.replace("/srv/keyops/inventory.yml", str(inventory))
        example = example.replace("/srv/keyops", str(inventory.parent))
        return yaml.safe_load(example.replace("/usr/local/bin/alert", str(desk.hook)))

    (play,) = load_example("2. Describe the jobs")
    described = play["vars"]["keyops_schedule_jobs"] + load_example("With a vault")
    jobs = [{**desk.job(job["name"], inventory), **job} for job in described]
    desk.apply(jobs)

    assert {job["name"]: desk.run(job["name"]) for job in jobs} == {"apply": 0, "status": 0, "verify-log": 0}
    assert len(read_objects(scene.vault_path, "records")) == 1
    assert "keys: archived 1" in (desk.folder / "log/apply/apply.log").read_text()
