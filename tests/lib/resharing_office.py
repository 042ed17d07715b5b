# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An archive whose recovery group gets other agents and another threshold."""

from __future__ import annotations

import shutil

import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import open_vault


class Office:
    """A host that archived a key to 3 of 5 agents, and is gone; and one that is still there."""

    def __init__(self, folder):
        self.scene = story.make_scene(folder, agents=5)
        self.gone = self.scene.machine("gone")
        self.live = self.scene.machine("live")
        self.key_id = self.scene.generate(self.gone)
        self.scene.archive(self.gone, recovery_groups=self.scene.groups(3))
        shutil.rmtree(self.gone.folder)
        self.scene.generate(self.live)
        self.scene.archive(self.live, recovery_groups=self.scene.groups(3))
        self.path = self.scene.vault_path

    def enrol(self, *names):
        return [story.make_agent(self.scene.folder / "agents", name, "EC:P-256") for name in names]

    def group(self, agents, threshold):
        return {"name": "office", "threshold": threshold, "agents": [agent.option() for agent in agents]}

    def reshare(self, old, new, threshold, prover=None):
        """All steps; the last of the old agents is the recipient. Returns the last result."""
        group = self.group(new, threshold)
        prover = prover or new[-1]
        for agent in old:
            assert agent.reshare(self.path, group, old[-1], prover)["changed"]
        for agent in sorted(new, key=lambda agent: agent is prover):
            assert agent.take_new_share(self.path)["changed"]
        self.scene.agents = list(new)
        return self.complete(group)

    def complete(self, group, check_mode=False, **options):
        options = {"group": group["name"], "recovery_groups": [group], **options}
        return self.scene.machine("controller").run("handover_completion", check_mode, **options)

    def list_objects(self):
        names = []
        with open_vault({"path": str(self.path)}) as vault:
            for prefix in paths.FOLDERS:
                names.extend(vault.list(f"{prefix}/", limit=5000))
        return names

    def find_unproven(self):
        with open_vault({"path": str(self.path)}) as vault:
            return [finding for finding in vault_facts.read_vault(vault, []).findings if finding.kind.id == "KL037"]

    def recover(self, agents, name):
        host = self.scene.machine(name)
        request = self.scene.ask(host, [self.key_id], owner="gone")
        for agent in agents:
            agent.approve(self.path, request, "gone")
        return self.scene.recover(host, request, self.key_id)
