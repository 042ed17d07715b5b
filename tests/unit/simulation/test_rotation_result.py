# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The result that the role rotate registers covers all passes of a run."""

from pathlib import Path

import pytest
from issuers.new_fleet import NewFleet, build_issuer
from key_files.post_quantum_files import compute_key_id
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.action import _rotate


class Site(NewFleet):
    """web1 has a key below two intermediates, and a self-signed one. ``results`` are those of its last run."""

    def __init__(self, directory):
        super().__init__(directory, "ca1", "web1")
        root = self.declare("ca1", "root", "ca", "self_signed")
        policy = self.declare("ca1", "policy", "ca", build_issuer(root, "ca1", days=1825), path_length=1)
        issuing = self.declare("ca1", "issuing", "ca", build_issuer(policy, "ca1", days=730))
        self.www = self.declare("web1", "www", "tls_server", build_issuer(issuing, "ca1", days=90))
        self.admin = self.declare("web1", "admin", "tls_server", "self_signed")
        self.results = []

    def succeed(self, playbook, **variables):
        self.results.clear()
        outcome = self.play(
            Run(playbook, variables), keyops_vault={"path": f"{self.directory}/vault/vault.db", "create": True}
        )
        assert outcome.succeeded, outcome.message


@pytest.fixture(name="site")
def _site(tmp_path, monkeypatch):
    site = Site(tmp_path)
    run = _rotate.ActionModule.run

    def record(action, tmp=None, task_vars=None):
        result = run(action, tmp, task_vars)
        if task_vars["inventory_hostname"] == "web1":
            site.results.append(result)
        return result

    monkeypatch.setattr(_rotate.ActionModule, "run", record)
    site.succeed("provision")
    return site


def test_idle_pass_keeps_the_change_of_an_earlier_one(site):
    key_ids = [compute_key_id(Path(site.admin["key"]).read_bytes())]
    site.succeed("rotate", keyops_rotate_key_ids=key_ids)
    assert len(site.results) > 1 and site.results[-1]["changed"]
    site.succeed("rotate", keyops_rotate_key_ids=key_ids)
    assert not site.results[-1]["changed"]


def test_certificate_from_the_tasks_of_the_role_is_a_change(site):
    Path(site.www["certificate"]).unlink()
    site.succeed("rotate")
    assert site.results[-1]["outcomes"][site.www["key"]]["outcome"] == "renewed"
    assert site.results[-1]["changed"]
