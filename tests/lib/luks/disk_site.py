# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the playbooks in one process on hosts that have only a LUKS image file."""

import json
import os
import shutil
from pathlib import Path
from unittest import mock

from simulation import drill
from simulation.player import playbooks
from simulation.player.runs import Run

from luks import luks_images


class DiskSite:
    """A simulated world whose first host, ``host1``, has an enrolled volume."""

    def __init__(self, world):
        self.world = world
        self.host, self.item = self.add_host()
        self.image = Path(self.item["device"])
        self.run("provision")
        self.key_id = self.read_status()["volumes"][0]["key_id"]

    def add_host(self, clone_of=None):
        """Add a host with a new or cloned image, and return it with its item of ``keyops_disks``."""
        host = self.world.add_host()
        image = host.directory / "data.img"
        if clone_of:
            shutil.copy(clone_of, image)
        else:
            luks_images.create(image)
        item = {"device": str(image), "passphrase": luks_images.PASSPHRASE}
        host.variables["keyops_disks"] = [item]
        return host, item

    def run(self, playbook, succeeds=True, check_mode=False, **variables):
        """Run a playbook with variables that lack their prefix, and assert its exit status unless that is None."""
        site = self.world.build_site()
        for host_variables in site.hosts.values():
            del host_variables["keyops_keys"]
        self.world.clock.advance(minutes=1)
        run = Run(playbook, {f"keyops_{name}": value for name, value in variables.items()}, check_mode=check_mode)
        with mock.patch.dict(os.environ, self.world.build_environment()):
            outcome = playbooks.play(site, run)
        assert succeeds in (None, outcome.succeeded), outcome.message or outcome.screen
        return outcome

    def read_status(self):
        return drill.read_status_file(self.world)

    def read_states(self):
        return [row["state"] for row in self.read_status()["volumes"]]

    def audit(self, succeeds=True, **variables):
        """Return the ID and file name of each finding, except that the agents have given no proof."""
        directory = self.world.desk / "audit"
        self.run("audit", succeeds, audit_dir=str(directory), **variables)
        findings = json.loads((directory / "audit.json").read_text())["findings"]
        return sorted((row["id"], Path(row["place"]).name) for row in findings if row["id"] != "KL033")

    def exchange_letters(self):
        """Run the playbook agents until no agent has a letter to answer."""
        for _round in range(10):
            self.run("agents", succeeds=None)
            waiting = self.world.office.list_waiting_letters()
            if not waiting:
                return
            for agent, letter in waiting:
                self.world.office.answer(agent, letter)
        raise AssertionError("the letters do not end")
