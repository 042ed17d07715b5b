# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes a station with one person, anna, in each state that the playbook ``people`` stores."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from unittest import mock

from issuers.openssl_ca import OpensslCa
from plays import story
from recording import Fleet
from simulation.staff import accept_unrevocable

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.people import packing, releases


class Station(Fleet):
    """A station before its first run. The help desk moves files and pages to the directory ``taken``."""

    def __init__(self, name: str) -> None:
        super().__init__(f"person-{name}")
        self.issuer["authority"]["crl_url"] = False
        self.row = {"id": "anna", "name": "Anna Berg", "email": "berg@example.com"}
        self.taken = self.directory / "taken"
        self.taken.mkdir()
        help_desk = self.directory / "help-desk.pem"
        story.create_key_and_certificate(
            help_desk.with_suffix(".key"), help_desk, "help desk", "EC:P-256", "keyAgreement"
        )
        keys = [{"purpose": purpose, "algorithm": "ec-p256"} for purpose in ("smime_encryption", "smime_signing")]
        self.add_host(
            "station", keyops_people=[self.row], keyops_people_keys=keys, keyops_people_passwords_to=str(help_desk)
        )

    def use_queueing_ca(self) -> OpensslCa:
        """Change the issuer to a CA that holds each request, and accept that its certificates name no CRL."""
        ca = OpensslCa(self.directory / "queueing-ca", has_queue=True)
        self.shared.update(keyops_issuer=ca.issuer, keyops_audit_accepted=accept_unrevocable(times.now()))
        return ca

    def supply(self) -> None:
        """Deliver each person's file, take it, and let a run notice that."""
        self.play("people")
        for kind in ("files", "pages"):
            paths = list(self.directory.glob(f"station/state/people/{kind}/*"))
            assert len(paths) == len(self.hosts["station"]["keyops_people"])
            for path in paths:
                path.rename(self.taken / path.name)
        self.play("people")

    @contextlib.contextmanager
    def disable_ca(self) -> Iterator[None]:
        hidden = self.ca.key.rename(self.directory / "hidden")
        yield
        hidden.rename(self.ca.key)


def write_waiting_file() -> None:
    station = Station("waiting")
    station.play("people")
    station.finish()


def write_taken_file() -> None:
    station = Station("taken")
    station.supply()
    station.finish()


def write_interrupted_deliveries() -> None:
    """Fail a delivery before its file is written, and another before its file is released."""
    for name, module, function in (("unpacked", packing, "pack"), ("unreleased", releases, "release")):
        station = Station(name)
        with mock.patch.object(module, function, side_effect=FileError("the disk is full")):
            station.play("people", succeeds=False)
        station.finish()


def write_former_names() -> None:
    """Adopt the key of a former owner, and then change the person's address."""
    station = Station("renamed")
    desk = station.add_host("desk1")
    item = {"key": str(desk.folder / "mail.key"), "certificate": str(desk.folder / "mail.pem")}
    item.update(purpose="smime_encryption", algorithm="ec-p256", names=["berg@example.com"], key_owner="aberg")
    station.hosts["desk1"]["keyops_keys"] = [item]
    station.play("provision", limit="desk1")
    del station.hosts["desk1"]

    station.row["former_owners"] = "aberg"
    station.hosts["station"]["keyops_people_keep_valid"] = True
    station.supply()
    station.row["email"] = "roth@example.com"
    station.supply()
    station.finish()


def write_orders() -> None:
    """Order keys for a lost device. One order waits for the agents, and the other has finished."""
    order = {"keyops_people_lost_device": "anna", "keyops_reason": "stolen"}
    for name in ("ordered", "recovered"):
        station = Station(name)
        station.supply()
        station.play("people", **order)
        with story.open_vault(station.shared["keyops_vault"], True) as vault:
            (request_id,) = set(re.findall(r"requests/([0-9a-f]{64})", " ".join(vault.list("requests/"))))
        if name == "recovered":
            station.approve(request_id, "anna")
            station.play("people", **order)
        station.finish(order=order, request_id=request_id)


def write_pending_revocations() -> None:
    """Place orders while the CA does not work."""
    for kind in ("resend", "lost_device"):
        station = Station(f"unrevoked-{kind}")
        station.supply()
        order = {f"keyops_people_{kind}": "anna", "keyops_reason": "a ticket"}
        with station.disable_ca():
            station.play("people", succeeds=False, **order)
        station.finish(order=order)


def write_departures() -> None:
    """Record a departure, and another while the CA does not work."""
    station = Station("departed")
    station.supply()
    station.row["left"] = "2020-01-31"
    station.play("people")
    station.finish()

    station = Station("unrevoked-departure")
    station.supply()
    station.row["left"] = "2020-01-31"
    with station.disable_ca():
        station.play("people", succeeds=False)
    station.finish()


def write_departure_with_open_step() -> None:
    """Record the departure of a person who owns a server's key, which the departure spares."""
    station = Station("open-step")
    server = station.add_host("web1")
    item = station.add_key(server, "www", "authentication", key_owner="anna", verify=False)
    item["request"].update(subject_alt_name=["DNS:www.example.com"], extended_key_usage=["serverAuth"])
    station.play("apply", limit="web1")
    station.supply()
    station.row["left"] = "2020-01-31"
    assert "departure-needs-manual-step" in station.play("people", succeeds=False).message
    station.finish()


def write_held_requests() -> None:
    """Leave the requests 1 and 2 at a CA, which then approves them."""
    station = Station("held")
    ca = station.use_queueing_ca()
    station.play("people")
    ca.approve("1")
    ca.approve("2")
    station.finish()


def main() -> None:
    write_waiting_file()
    write_taken_file()
    write_interrupted_deliveries()
    write_former_names()
    write_orders()
    write_pending_revocations()
    write_departures()
    write_departure_with_open_step()
    write_held_requests()


if __name__ == "__main__":
    main()
