# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes what hosts, CAs and the controller store about certificates and the services that use them."""

from __future__ import annotations

import contextlib
import shutil
from pathlib import Path

from plays import host_side
from recording import Fleet, start_scenario, write_facts
from rotation.renewing import Roles, Service

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import certificate_restore
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import order_delays
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations


def write_imported_revocation() -> None:
    """Import a CRL from openssl with the reason ``superseded``, and revoke another certificate as compromised."""
    fleet = Fleet("imported-revocation")
    host = fleet.add_host("web1")
    for name in ("superseded", "stolen", "valid"):
        fleet.add_key(host, name, "authentication")
    fleet.play("provision")

    database = fleet.directory / "index.txt"
    database.touch()
    configuration = fleet.directory / "openssl.cnf"
    configuration.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={database}\ndefault_md=sha256\n")
    command = ["ca", "-config", configuration, "-keyfile", fleet.ca.key, "-cert", fleet.ca.certificate]
    earlier_crl = fleet.ca.folder / "crl.pem"
    host_side.openssl(*command, "-revoke", host.folder / "superseded.pem", "-crl_reason", "superseded")
    host_side.openssl(*command, "-gencrl", "-crldays", 30, "-out", earlier_crl)

    shutil.rmtree(fleet.ca.folder / "ca-records")  # a CA imports CRLs when it has none of its own
    stolen = (host.folder / "stolen.pem").read_text()
    host.run("revoked_certificates", certificates=[stolen], reason="keyCompromise", **fleet.ca_options)
    earlier_crl.unlink()
    fleet.finish()


def write_lost_records() -> None:
    """Lose a CA's records, so that the new ones have a revocation only as a note from the vault."""
    fleet = Fleet("lost-records")
    host = fleet.add_host("web1")
    fleet.add_key(host, "revoked", "signature", key_owner="alice@example.com")
    fleet.play("provision")
    fleet.play("compromise", keyops_departed_owner="alice@example.com", keyops_reason="resigned")
    shutil.rmtree(fleet.ca.folder / "ca-records")
    fleet.add_key(host, "valid", "authentication")
    assert "forgotten-revocation" in fleet.play("provision", succeeds=False).message
    fleet.finish()


def write_rejected_certificate() -> None:
    """Renew a certificate and restore the previous one, as happens when a service rejects it."""
    fleet = Fleet("rejected-certificate")
    host = fleet.add_host("web1")
    item = fleet.add_key(host, "www", "authentication")
    fleet.play("provision")
    (group,) = issuers.group_by_issuer(declarations.read([item]), fleet.issuer)
    (options,) = group["certificates"]
    renewal = {**options, "issuer": fleet.issuer, "renew": True}
    host.run("key_certificate", keys=[renewal])
    rejected = Path(item["certificate"]).read_text()
    certificate_restore.restore({**item, "passphrase": None}, str(host.folder / "state"))
    fleet.finish(renewal=renewal, rejected=rejected)


def interrupt() -> None:
    raise KeyboardInterrupt


def write_interrupted_restart(scenario: str, **properties: str) -> None:
    """Stop a run while it restarts a running service, for which systemd reports these properties."""
    fleet = Fleet(scenario)
    host = fleet.add_host("web1")
    item = fleet.add_key(host, "www", "authentication")
    fleet.play("provision")
    item["restart"] = ["nginx"]
    item["fullchain"] = str(host.folder / "fullchain.pem")
    roles = Roles(host, {"nginx": Service(load=interrupt, properties=properties)})
    with contextlib.suppress(KeyboardInterrupt):
        roles.serve([item])
    assert roles.services["nginx"].actions == ["restarted"]
    fleet.finish()


def write_acme_delay() -> None:
    """Store a delay of one day. No server is contacted."""
    directory = start_scenario("acme-delay")
    url = "https://acme.invalid/directory"
    names = ["www.example.com", "example.com"]
    refusal = order_delays.RetryLater(url, "too many certificates", seconds=24 * 3600)
    order_delays.OrderDelays(url, names).store(refusal, renewals=False)
    write_facts(directory, url=url, names=names)


def main() -> None:
    write_imported_revocation()
    write_lost_records()
    write_rejected_certificate()
    write_interrupted_restart("interrupted-restart")
    write_interrupted_restart("stamped-restart", InvocationID="first", StateChangeTimestampMonotonic="1")
    write_acme_delay()


if __name__ == "__main__":
    main()
