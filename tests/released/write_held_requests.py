# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes a host whose request a CA holds for approval, has denied, or has answered."""

from __future__ import annotations

from issuers.openssl_ca import OpensslCa
from recording import Fleet


def submit_request(name: str) -> tuple[Fleet, OpensslCa]:
    """Start a scenario in which the CA holds request 1."""
    fleet = Fleet(name)
    ca = OpensslCa(fleet.directory / "queueing-ca", has_queue=True)
    fleet.shared["keyops_issuer"] = ca.issuer
    fleet.add_key(fleet.add_host("web1"), "www", "authentication")
    fleet.play("provision")
    return fleet, ca


def main() -> None:
    fleet, ca = submit_request("pending-request")
    ca.approve("1")  # no run has fetched the certificate
    fleet.finish()

    fleet, ca = submit_request("denied-request")
    ca.deny("1", "no ticket")
    fleet.play("provision", succeeds=False)
    fleet.finish()

    fleet, ca = submit_request("answered-request")
    ca.approve("1")
    fleet.play("provision")
    fleet.finish()


if __name__ == "__main__":
    main()
