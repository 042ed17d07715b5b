# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The smallest fleet with a declared CA, whose time a test can advance."""

import datetime
from pathlib import Path

from faults.outside import key_id
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from issuers.new_fleet import NewFleet, build_issuer


class RootFleet(NewFleet):
    """A root on ca1, which certifies a key on web1. ``settings`` are those of that key's issuer."""

    def __init__(self, directory, monkeypatch, *other_hosts, **settings):
        super().__init__(directory, "ca1", "web1", *other_hosts)
        self.root = self.declare("ca1", "root", "ca", "self_signed")
        self.www = self.declare(
            "web1", "www", "tls_client", build_issuer(self.root, "ca1", **{"days": 900, **settings})
        )
        self.variables = {"keyops_vault": {"path": f"{directory}/vault/vault.db", "create": True}}
        self._elapsed = datetime.timedelta()
        read_clock = times.now
        monkeypatch.setattr(times, "now", lambda: read_clock() + self._elapsed)

    def trust_root(self, *options):
        """List the root by its host, and give web1 the files of these options."""
        self.variables["keyops_trusted_roots"] = [{"host": "ca1", "certificate": self.root["certificate"]}]
        self.www.update({option: f"{self.directory}/web1/{option}.pem" for option in options})

    def advance(self, days):
        self._elapsed += datetime.timedelta(days=days)

    def build_runner(self, playbook="apply", limit=None, **variables):
        """Return a function that runs a playbook with further variables."""
        return lambda added: self.play(Run(playbook, {**variables, **added}, limit), **self.variables)

    def succeed(self, playbook="apply", limit=None, **variables):
        outcome = self.build_runner(playbook, limit)(variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def replace_root_key(self):
        """Give the root a new key, without a run on web1, and return the paths of the former key and certificate."""
        former_id = key_id(Path(self.root["key"]))
        self.succeed(limit="ca1", keyops_rotate_key_ids=[former_id])
        return [Path(f"{self.root[option]}.{former_id[:16]}") for option in ("key", "certificate")]
