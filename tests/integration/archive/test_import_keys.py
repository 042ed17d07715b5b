# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook import_keys through Ansible: import with an accepted file, predict, and recover one owner's history."""

from __future__ import annotations

from pathlib import Path

import pytest
from key_files import old_archive
from plays import story
from plays.local_play import OWN_PYTHON, Controller

pytestmark = pytest.mark.full


def test_an_old_archive_is_imported_and_an_owner_gets_every_key_back(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path / "scene")
    host = scene.machine("office")
    controller = Controller(tmp_path, environment={**OWN_PYTHON, "ANSIBLE_VERBOSITY": "4", "PWD": str(tmp_path)})
    archive = old_archive.Archive(host.folder / "old")
    expected = old_archive.fill_archive(archive, 10)
    variables = {
        "keyops_import_dir": str(archive.directory),
        "keyops_import_list": str(archive.write_list()),
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": str(host.folder / "state"),
        "keyops_strict": True,
        "keyops_audit_accepted": old_archive.build_acceptances(archive, expected),
    }
    report = tmp_path / "keyops-import-office.csv"

    play = controller.start_playbook(host, "import_keys", variables)
    assert play.process.wait(timeout=600) == 0 and "changed=1" in play.text(), play.text()[-4000:]
    old_archive.check_report(report, expected)
    seen = play.text().encode() + report.read_bytes() + scene.vault_path.read_bytes()
    assert not any(password.encode() in seen for _file, _owner, password in archive.rows)

    (archive.directory / archive.rows.pop()[0]).unlink()
    archive.write_list()
    report.unlink()
    extra = ("-e", f"@{tmp_path}/1-office.variables")
    predicted = controller.start_file(host, "keyops.lifecycle.import_keys", *extra, "--check").finish()
    assert "changed=0" in predicted and "2 dual-use" in predicted and not report.exists()

    owner = "user1@example.com"
    history = {key.key_id for key in expected.values() if key.owner == owner}
    assert old_archive.recover_history(scene, owner) == history and len(history) == 2
