# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the work that a run of ``apply`` or ``request`` leaves for a later run, with a simulated service."""

from __future__ import annotations

import datetime
import re
import ssl
from pathlib import Path
from unittest import mock

from faults import outside
from faults.durable_steps import run_until_step
from issuers.openssl_ca import OpensslCa
from plays import host_side
from recording import Fleet
from simulation import services
from simulation.player.runs import Outcome

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import tls_probe
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import service_sockets

CODE = re.compile(r"[0-9]{6}(?:[ -][0-9]{6}){7}")


class Server(Fleet):
    """The host web1, whose running service nginx has loaded the key ``www``, which ``external-ca`` has certified."""

    def __init__(self, name: str, has_queue: bool = False, **options: object) -> None:
        super().__init__(name)
        self.external_ca = OpensslCa(self.directory / "external-ca", has_queue)
        self.shared.update(keyops_issuer=self.external_ca.issuer, keyops_settling_time=0)
        self.manager = services.Manager(self.directory / "services")
        self.manager.directory.mkdir()
        self.host = self.add_host("web1", simulated_services=str(self.manager.directory))
        self.item = self.add_key(self.host, "www", "authentication", restart=["nginx"], **options)
        self.item["request"].update(subject_alt_name=["DNS:www.example.com"], extended_key_usage=["serverAuth"])
        files = {"www": [self.item["key"], self.item["certificate"]]}
        self.manager.write("nginx", services.Service(files, state="active", has_history=True))

        self.play("apply", succeeds=not has_queue)
        if has_queue:
            self.external_ca.approve("1")
            self.play("apply")
        assert self.manager.get_served_path("www").exists()
        self.old_key_id = self.read_key_id("www.key")

    def read_key_id(self, name: str) -> str:
        return outside.key_id(self.host.folder / name)

    def rotate(self, succeeds: bool = True) -> Outcome:
        return self.play("apply", succeeds=succeeds, keyops_rotate_key_ids=[self.old_key_id])

    def set_fault(self, fault: str) -> None:
        service = self.manager.read("nginx")
        service.fault = fault
        self.manager.write("nginx", service)


def encrypt_message(fleet: Fleet, item: dict) -> None:
    """Encrypt ``message.txt`` to the certificate of an item, as ``message.p7m``."""
    plaintext = fleet.directory / "message.txt"
    plaintext.write_text("Encrypted before the upgrade.\n")
    options = ["-aes-256-cbc", "-binary", "-outform", "DER", "-in", plaintext, "-out", plaintext.with_suffix(".p7m")]
    host_side.openssl("cms", "-encrypt", *options, item["certificate"])


def write_waiting_successors() -> None:
    """Rotate a server's key and a decryption key without an issuer. Both successors wait for their certificates."""
    server = Server("waiting-successors")
    mail = server.add_key(server.host, "mail", "key_agreement")
    server.play("apply")
    encrypt_message(server, mail)
    del server.shared["keyops_issuer"]

    old = {name: server.read_key_id(f"{name}.key") for name in ("www", "mail")}
    server.play("apply", keyops_rotate_key_ids=list(old.values()))
    server.finish(old=old, new={name: server.read_key_id(f"{name}.key.next") for name in old})


def finish_switched(server: Server) -> None:
    """Finish a scenario in which the new key has its path, and the service still has the old one."""
    assert server.read_key_id(f"www.key.{server.old_key_id[:16]}") == server.old_key_id
    assert server.manager.get_served_path("www").read_bytes() != Path(server.item["certificate"]).read_bytes()
    server.finish(old=server.old_key_id, new=server.read_key_id("www.key"))


def write_late_restart() -> None:
    """Switch a key whose service misses the deadline of its restart. ``verify`` has passed for the old key."""
    script = 'test "$(openssl x509 -in "$KEYOPS_CERTIFICATE")" = "$(openssl x509 -in "$0")"'
    verify = {"command": ["sh", "-c", script, "/srv/late-restart/services/www.served"], "timeout": 1}
    server = Server("late-restart", verify=verify)
    server.set_fault("outlasts")
    server.rotate(succeeds=False)
    server.set_fault("")
    assert server.manager.read("nginx").job == "restarted"
    finish_switched(server)


def write_killed_switch() -> None:
    """Kill a run after its switch, as it is about to restart the service."""
    server = Server("killed-switch")
    with mock.patch.object(services.Manager, "load", return_value=False):  # the restart never reaches the service
        assert run_until_step(server.rotate, 1, [(services.Manager, "load")]).was_killed
    finish_switched(server)


def write_ignored_reload() -> None:
    """Switch a key whose service ignores its reload, so that a search of its sockets finds the old certificate."""
    server = Server("ignored-reload")
    server.item["reload"] = server.item.pop("restart")
    server.set_fault("ignores")
    served = ssl.PEM_cert_to_DER_cert(server.manager.get_served_path("www").read_text())
    endpoint = service_sockets.Endpoint("127.0.0.1", 443, "nginx")  # simulated: nothing connects to it
    with (
        mock.patch.object(service_sockets, "list_endpoints", return_value=[endpoint]),
        mock.patch.object(tls_probe, "list_served", return_value=[served]),
    ):
        assert "old-certificate-served" in server.rotate(succeeds=False).message
    finish_switched(server)


def write_unverified_certificate() -> None:
    """Install a first certificate for which ``verify`` fails until the file ``configured`` exists."""
    verify = {"command": ["test", "-e", "/srv/unverified-certificate/configured"], "timeout": 1}
    server = Server("unverified-certificate", verify=verify)
    server.finish(key_id=server.old_key_id)


def write_held_successor() -> None:
    """Rotate a key at a CA that holds the successor's CSR as request 2, and has not decided."""
    server = Server("held-successor", has_queue=True)
    server.rotate()
    assert server.external_ca.list_submitted() == ["1", "2"]
    server.finish(old=server.old_key_id, new=server.read_key_id("www.key.next"))


def sign_without_name(server: Server, csr: Path, certificate: Path) -> None:
    """Issue a certificate that lacks the server's name, and so is less usable than the one in use."""
    ca = server.external_ca.directory
    extensions = server.directory / "extensions"
    extensions.write_text("keyUsage=critical,digitalSignature\nextendedKeyUsage=serverAuth\nsubjectAltName=DNS:other\n")
    options = ["-CA", ca / "ca.pem", "-CAkey", ca / "ca.key", "-days", 20, "-extfile", extensions]
    host_side.openssl("x509", "-req", "-in", csr, *options, "-out", certificate)


def write_refused_order(name: str, reuse_key: bool) -> None:
    """Refuse the answer to request 2, which was to replace a due certificate."""
    server = Server(name, has_queue=True, reuse_key=reuse_key)
    queue = server.external_ca.directory / "queue"
    with mock.patch.object(times, "now", return_value=times.now() + datetime.timedelta(days=14)):
        server.play("apply")
        sign_without_name(server, queue / "2.csr", queue / "2.answer")
        assert "certificate-lacks-names" in server.play("apply", succeeds=False).message
        server.finish(old=server.old_key_id, new=server.read_key_id("www.key" if reuse_key else "www.key.next"))


def write_refused_file() -> None:
    """Refuse the certificate that the operator has saved for a successor."""
    server = Server("refused-file")
    del server.shared["keyops_issuer"]
    server.rotate()
    sign_without_name(server, server.host.folder / "www.csr.next", server.host.folder / "www.pem.next")
    assert "certificate-lacks-names" in server.play("apply", succeeds=False).message
    server.finish(old=server.old_key_id, new=server.read_key_id("www.key.next"))


def write_open_recovery() -> None:
    """Request a lost key. The reply of agent-1 has been read, and agent-2 has not answered their letter."""
    fleet = Fleet("open-recovery")
    item = fleet.add_key(fleet.add_host("mail1"), "mail", "key_agreement")
    fleet.play("apply")
    encrypt_message(fleet, item)
    key_id = outside.key_id(Path(item["key"]))
    Path(item["key"]).unlink()

    code = CODE.search(fleet.play("request", keyops_host="mail1", keyops_reason="deleted").screen)[0]
    fleet.answer_letter(fleet.scene.agents[0], typed=[code])
    fleet.play("recover", succeeds=False, keyops_host="mail1")
    assert not list(fleet.directory.glob("vault/letters/inbox/*"))
    fleet.finish(key_id=key_id, code=code)


def main() -> None:
    write_waiting_successors()
    write_late_restart()
    write_killed_switch()
    write_ignored_reload()
    write_unverified_certificate()
    write_held_successor()
    write_refused_order("refused-successor", reuse_key=False)
    write_refused_order("refused-renewal", reuse_key=True)
    write_refused_file()
    write_open_recovery()


if __name__ == "__main__":
    main()
