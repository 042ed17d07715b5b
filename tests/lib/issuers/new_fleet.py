# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A new fleet whose inventory declares its own root and intermediate, for the playbooks in process or in Ansible."""

from __future__ import annotations

import os
from pathlib import Path
from unittest import mock

from simulation.player import playbooks
from simulation.player.runs import Outcome, Run, Site
from simulation.web_site import WebSite

from issuers.authorities import verify_with_openssl


class NewFleet:
    """Hosts whose files are in subdirectories of ``directory``. ``hosts`` has each host's variables."""

    def __init__(self, directory: Path, *names: str) -> None:
        self.directory = directory
        self.unreachable: set[str] = set()
        self.web_site = WebSite(directory / "site")
        self.hosts = {name: {"keyops_state_dir": f"{directory}/{name}/state", "keyops_keys": []} for name in names}
        for name in names:
            (directory / name).mkdir(mode=0o700)

    def declare(self, host: str, name: str, purpose: object, issuer: object, **options: object) -> dict:
        """Put an item first in a host's list, so that a key precedes the CA that was declared before it."""
        item = {
            "key": f"{self.directory}/{host}/{name}.key",
            "certificate": f"{self.directory}/{host}/{name}.pem",
            "purpose": purpose,
            "algorithm": "ec-p256",
            "names": [f"Example {name}" if purpose == "ca" else f"{name}.example.com"],
            "issuer": issuer,
            **options,
        }
        if purpose == "tls_server" and not options.keys() & {"reload", "restart"}:
            item.setdefault("verify", False)  # no server uses it, so its new file closes an incident
        self.hosts[host]["keyops_keys"].insert(0, item)
        return item

    def provision(self, limit: str | None = None, check_mode: bool = False, **variables: object) -> Outcome:
        """Run the playbook provision."""
        return self.play(Run("provision", limit=limit, check_mode=check_mode), **variables)

    def play(self, run: Run, **variables: object) -> Outcome:
        """Run a playbook in this process, with these variables for all hosts."""
        # Without these, a playbook that searches the hosts would search this machine.
        variables = {"keyops_audit_paths": [str(self.directory)], "keyops_audit_crypttab": "", **variables}
        site = Site(self.directory / "inventory.json", variables, self.hosts, unreachable=frozenset(self.unreachable))
        site.fetch = self.web_site.answer_product
        with mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.directory / "controller")):
            return playbooks.play(site, run)


def build_issuer(ca: dict, host: str | None = None, **settings: object) -> dict:
    """Return the issuer that signs with the CA of this item."""
    authority = {"key": ca["key"], "certificate": ca["certificate"], **settings}
    if host:
        authority["host"] = host
    if "pin" in ca:
        authority["key_pin"] = ca["pin"]
    return {"authority": authority}


def verifies(item: dict, root: dict) -> bool:
    """Return whether OpenSSL verifies an item's certificate file under a root."""
    return "stdin: OK" in verify_with_openssl(Path(root["certificate"]), Path(item["certificate"]).read_text())
