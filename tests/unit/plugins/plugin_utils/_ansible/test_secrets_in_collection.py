# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The printed command moves every secret out of the installed collection, and nothing else."""

import subprocess

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import stray_secrets

SECRETS = ("credentials/root", "credentials/web 1/tls", "it's", "tasks/pin")


def test_the_command_moves_the_secrets_and_overwrites_none(tmp_path, monkeypatch, reported):
    playbooks, project = tmp_path / "collection/playbooks", tmp_path / "project"
    for name in (*SECRETS, "tasks/own.yml"):
        (playbooks / name).parent.mkdir(parents=True, exist_ok=True)
        (playbooks / name).write_text(name)
    (project / "keyops-secrets-1").mkdir(parents=True)
    monkeypatch.setattr(stray_secrets, "_PLAYBOOKS", playbooks)
    monkeypatch.chdir(project)

    stray_secrets.report()
    subprocess.run(["sh", "-c", reported.pop().remedy.text.partition("next run: ")[2]], check=True)
    stray_secrets.report()

    assert reported == [] and (playbooks / "tasks/own.yml").exists()
    assert all((project / "keyops-secrets-2" / name).read_text() == name for name in SECRETS)
    assert (project / "keyops-secrets-2").stat().st_mode & 0o777 == 0o700
