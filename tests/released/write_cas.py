# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes what the vault stores about a root CA on ca1, an issuing CA on ca2, and a certificate on web1."""

from __future__ import annotations

from pathlib import Path

from faults import outside
from recording import Fleet


class Hierarchy(Fleet):
    """The three hosts, after their keys have been provisioned."""

    def __init__(self, name: str, is_offline: bool = False) -> None:
        super().__init__(name)
        self.root = self._add_ca("ca1", "root", "self_signed")
        root_issuer = {"authority": {**self.root, "host": "ca1", "days": 1825, "offline": is_offline}}
        self.issuing = self._add_ca("ca2", "issuing", root_issuer)
        issuer = {"authority": {**self.issuing, "host": "ca2", "days": 20}}
        self.add_key(self.add_host("web1"), "www", "authentication", issuer=issuer)
        self.play("provision")

    def _add_ca(self, host: str, name: str, issuer: dict | str) -> dict[str, str]:
        """Add a host with a CA, and return the paths of the CA's key and certificate."""
        directory = self.add_host(host).folder
        files = {"key": str(directory / f"{name}.key"), "certificate": str(directory / f"{name}.pem")}
        self.hosts[host]["keyops_keys"] = [{**files, "purpose": "ca", "names": [name], "issuer": issuer}]
        return files


def write_replaced_offline_root() -> None:
    """Replace the key of an offline root. The issuing CA keeps its certificate from the former key."""
    fleet = Hierarchy("offline-root", is_offline=True)
    former_key_id = outside.key_id(Path(fleet.root["key"]))
    fleet.play("rotate", keyops_rotate_key_ids=[former_key_id])
    fleet.scene.machine("ca1").run("revoked_certificates", certificates=[], offline=True, **fleet.root)
    fleet.play("rotate")
    fleet.finish(root=fleet.root, issuing=fleet.issuing, former_key_id=former_key_id)


def write_tainted_ca() -> None:
    """Revoke the issuing CA's certificate for compromise, without an incident."""
    fleet = Hierarchy("tainted-ca")
    certificate = Path(fleet.issuing["certificate"]).read_text()
    fleet.scene.machine("ca1").run(
        "revoked_certificates", certificates=[certificate], reason="keyCompromise", **fleet.root
    )
    fleet.finish()


def main() -> None:
    write_replaced_offline_root()
    write_tainted_ca()


if __name__ == "__main__":
    main()
