# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The examples of the README and of the guides for servers, read from the pages and run with a simulated nginx."""

import json
import os
import shutil
from pathlib import Path
from unittest import mock

import pytest
import yaml
from key_files.post_quantum_files import openssl
from manual.tutorial import read_blocks
from simulation import services
from simulation.player import playbooks
from simulation.player.runs import Run, Site

TLS_PAGE = "docs/how-to/tls.md"
CA_PAGE = "docs/how-to/run-a-ca.md"
CHANGE_PAGE = "docs/how-to/change-a-key.md"


class Reader:
    """A reader with the host ``web1``, on which nginx is installed. All hosts share one directory as their ``/etc``."""

    def __init__(self, world):
        self.world = world
        self.etc = world.directory / "etc"
        (self.etc / "nginx").mkdir(parents=True)
        self.certificate = self.etc / "nginx/tls/www.pem"
        self.manager = world.add_host().manager
        self.manager.write("nginx", services.Service(state="active"))
        self.shared = {}
        self.hosts = {}
        self.switched_off = frozenset()

    def load(self, text):
        """Return an example's variables. The simulated nginx has no port, so a command checks what it serves."""
        command = ["sh", "-c", f'cmp -s "$KEYOPS_CERTIFICATE" {self.manager.get_served_path("www")}']
        text = text.replace("verify: {port: 443}", "verify: " + json.dumps({"command": command, "timeout": 1}))
        return yaml.safe_load(text.replace(" /etc/", f" {self.etc}/"))

    def write_host(self, name, text):
        state = str(self.world.directory / f"state-{name}")
        self.hosts[name] = {"keyops_state_dir": state, "simulated_services": str(self.manager.directory)}
        self.hosts[name].update(self.load(text))

    def declare_ca(self):
        root, intermediate = read_blocks(CA_PAGE, "The root and the intermediate", "yaml")
        shared, _web_keys = read_blocks(CA_PAGE, "The fleet's certificates", "yaml")
        self.write_host("root1", root)
        self.write_host("ca1", intermediate)
        self.shared.update(self.load(shared))
        self.shared["keyops_vault"]["path"] = str(self.world.vault_path)
        self.run("vault")

    def run(self, playbook, **variables):
        site = Site(self.world.desk / "inventory.yml", self.shared, self.hosts, unreachable=self.switched_off)
        with mock.patch.dict(os.environ, self.world.build_environment()):
            outcome = playbooks.play(site, Run(playbook, variables))
        assert outcome.succeeded, outcome.message
        return outcome

    def enable_site(self):
        files = {"www": [str(self.certificate.with_suffix(".key")), str(self.certificate)]}
        self.manager.write("nginx", services.Service(files))
        assert self.manager.load("nginx", is_restart=True)

    def verify_site(self, anchor, *options):
        served = self.manager.get_served_path("www")
        trust = ["-no_check_time", "-CAfile", anchor, "-untrusted", served]
        usage = ["-purpose", "sslserver", "-verify_hostname", "www.example.com"]
        assert openssl("verify", *trust, *usage, *options, served).endswith(b": OK\n")


@pytest.fixture(name="reader")
def _reader(simulation):
    return Reader(simulation.world)


def test_the_readme_serves_a_certificate_and_then_archives_a_key(reader):
    (first_key,) = read_blocks("README.md", "The first key", "yaml")
    reader.write_host("web1", first_key)
    assert "its first certificate is not served yet" in reader.run("apply").screen
    reader.enable_site()
    reader.verify_site(reader.certificate, "-verify_ip", "192.0.2.7")
    assert not reader.run("apply").changed
    certificate = reader.certificate.read_bytes()

    archived_key, shared = read_blocks("README.md", "An archived key", "yaml")
    reader.write_host("web1", first_key + archived_key)
    reader.shared = reader.load(shared)
    # The player has no lookups; test_tutorial.py runs them.
    reader.shared["keyops_vault"]["path"] = str(reader.world.vault_path)
    reader.shared["keyops_recovery_groups"][0]["agents"] = reader.world.office.build_groups()[0]["agents"]
    reader.run("vault")
    reader.run("apply")

    assert "1 recoverable" in reader.run("status").screen
    assert Path(reader.etc, "keyops/mail.csr").exists()
    assert reader.certificate.read_bytes() == certificate


def test_a_self_signed_service_moves_to_its_own_ca(reader):
    (self_signed,) = read_blocks(TLS_PAGE, "Self-signed", "yaml")
    reader.write_host("web1", self_signed)
    reader.run("apply")
    reader.enable_site()
    reader.verify_site(reader.certificate)

    (issuer,) = read_blocks(TLS_PAGE, "Your own CA", "yaml")
    reader.declare_ca()
    reader.hosts["web1"].update(reader.load(issuer))
    reader.run("apply")

    reader.verify_site(reader.etc / "keyops/ca/root.pem")


@pytest.mark.full
def test_a_key_gets_a_name_and_a_passphrase_and_outlives_its_item(reader):
    (self_signed,) = read_blocks(TLS_PAGE, "Self-signed", "yaml")
    reader.write_host("web1", self_signed)
    reader.run("apply")
    reader.enable_site()
    host = reader.hosts["web1"]
    key = reader.certificate.with_suffix(".key")
    public_key = openssl("pkey", "-pubout", "-in", key)

    (two_names,) = read_blocks(CHANGE_PAGE, "Add or remove a name", "yaml")
    host.update(reader.load(two_names))
    reader.run("apply")
    assert b"DNS:shop.example.com" in openssl("x509", "-text", "-in", reader.certificate)

    (with_passphrases,) = read_blocks(CHANGE_PAGE, "Change the passphrase", "yaml")
    host.update(reader.load(with_passphrases))
    for old, new in (("", "first-phrase"), ("first-phrase", "second-phrase")):
        host["keyops_keys"][0].update(passphrase=new, old_passphrase=old)
        assert reader.run("apply").changed
        assert not reader.run("apply").changed

    host["keyops_keys"] = [{"key": str(key.with_name("other.key")), "usage": "signature"}]
    reader.run("apply")
    assert openssl("pkey", "-pubout", "-in", key, "-passin", "pass:second-phrase") == public_key


def test_one_run_creates_a_ca_and_certifies_the_fleet(reader):
    _shared, web_keys = read_blocks(CA_PAGE, "The fleet's certificates", "yaml")
    reader.write_host("web1", web_keys)
    reader.declare_ca()

    reader.run("apply")
    reader.enable_site()

    reader.verify_site(reader.etc / "keyops/ca/root.pem")
    assert not reader.run("apply").changed


def test_the_intermediate_is_replaced_while_the_root_is_on_for_only_the_first_step(reader):
    _shared, web_keys = read_blocks(CA_PAGE, "The fleet's certificates", "yaml")
    reader.write_host("web1", web_keys)
    reader.declare_ca()
    reader.run("apply")
    reader.enable_site()
    reader.switched_off = frozenset({"root1"})
    assert not reader.run("apply").changed

    first, second = (reader.etc / f"keyops/ca/{name}.pem" for name in ("issuing", "issuing2"))
    items = reader.hosts["ca1"]["keyops_keys"]
    items.append({**items[0], "key": str(second.with_suffix(".key"))})
    reader.switched_off = frozenset()
    reader.run("apply")

    reader.switched_off = frozenset({"root1"})
    reader.shared["keyops_issuer"]["authority"].update(key=items[1]["key"], certificate=str(second))
    reader.run("apply")
    del items[0]
    reader.run("apply")

    reader.verify_site(second, "-partial_chain")
    assert first.read_text() not in reader.certificate.read_text()


def test_a_restored_host_gets_the_chain_of_a_ca_on_another_host(reader):
    office = reader.world.office
    reader.shared["keyops_recovery_groups"] = office.build_groups()
    reader.declare_ca()
    reader.write_host(
        "mail1", "keyops_keys: [{key: /etc/mail/a.key, purpose: smime_encryption, names: [a@example.com]}]"
    )
    reader.run("apply")
    certificate = reader.etc / "mail/a.pem"
    shutil.rmtree(certificate.parent)
    shutil.rmtree(reader.hosts["mail1"]["keyops_state_dir"])

    reader.run("restore_host", keyops_host="mail1")
    for agent, letter in office.list_waiting_letters():
        office.answer(agent, letter)
    screen = reader.run("restore_host", keyops_host="mail1").screen

    assert "without a chain" not in screen
    completed = certificate.read_text()
    assert completed.count("BEGIN CERTIFICATE") == 2
    assert "WARNING" not in reader.run("apply").screen
    assert certificate.read_text() == completed
    trust = ["-no_check_time", "-CAfile", reader.etc / "keyops/ca/root.pem", "-untrusted", certificate]
    assert openssl("verify", *trust, certificate).endswith(b": OK\n")
