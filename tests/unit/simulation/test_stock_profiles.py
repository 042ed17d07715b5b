# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA's profile overrides the CSR: it adds key usages, or puts a placeholder where the address belongs."""

from pathlib import Path

import yaml
from cryptography import x509
from simulation import pki, services
from simulation.checks import deliveries
from simulation.player.runs import Run
from simulation.remedies import registry

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.authority import CertificateAuthority
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration

_PLACEHOLDER = x509.SubjectAlternativeName([x509.RFC822Name("$request.requestor_email$")])


class Profile:
    """Makes the fleet's CA certify a placeholder while ``is_faulty`` is set, and counts its certificates."""

    def __init__(self, monkeypatch):
        self.is_faulty = True
        self.count = 0
        prepare = CertificateAuthority.prepare_certificate
        add_extension = x509.CertificateBuilder.add_extension

        def add_overridden(builder, value, critical):
            is_replaced = self.is_faulty and value.oid == _PLACEHOLDER.oid
            return add_extension(builder, _PLACEHOLDER if is_replaced else value, critical)

        def prepare_overridden(*arguments, **options):
            self.count += 1
            with monkeypatch.context() as patch:
                patch.setattr(x509.CertificateBuilder, "add_extension", add_overridden)
                return prepare(*arguments, **options)

        monkeypatch.setattr(CertificateAuthority, "prepare_certificate", prepare_overridden)


def test_a_certificate_without_the_address_is_held_back_until_the_operator_orders_another(staff_site, monkeypatch):
    profile = Profile(monkeypatch)
    person = staff_site.staff.hire()

    first = staff_site.run()
    count = profile.count
    profile.is_faulty = False
    second = staff_site.run()

    assert not first.succeeded and not second.succeeded
    assert f"$request.requestor_email$ instead of {person.addresses[0]}" in second.message
    assert profile.count == count and not staff_site.list_parcels(person)

    registry.follow(staff_site.simulation, Run("people"), second)
    corrected = staff_site.run()

    assert corrected.succeeded, corrected.message
    (parcel,) = staff_site.list_parcels(person)
    addresses = [deliveries.read_identity(certificate)[1] for certificate in parcel.list_certificates()]
    assert addresses == [set(person.addresses)] * 2


def test_deliver_refuses_a_certificate_without_the_address(simulation, monkeypatch):
    profile = Profile(monkeypatch)
    profile.is_faulty = True
    host = simulation.world.add_host()
    item = host.add_item("alice")
    item["request"]["subject_alt_name"] = ["email:alice@example.com"]
    keys = [{"key": item["key"], "certificate": item["certificate"]}]
    export = {"dest": str(host.disk / "alice.p12"), "profile": "windows", "password": services.PASSPHRASE}
    host.variables["keyops_exports"] = [{**export, "keys": keys}]
    assert "certificate-lacks-names" in simulation.run(Run("provision")).message

    outcome = simulation.run(Run("deliver"))

    assert "none of the requested addresses (alice@example.com)" in outcome.message
    assert Path(item["key"]).exists() and not Path(export["dest"]).exists()

    profile.is_faulty = False
    Path(item["certificate"]).unlink()
    for playbook in ("provision", "deliver"):
        outcome = simulation.run(Run(playbook))
        assert outcome.succeeded, outcome.message


def test_a_key_with_a_stock_server_certificate_is_adopted_for_tls_and_never_archived(simulation):
    host = simulation.world.add_host()
    key = pki.generate_key()
    pki.write_key(host.keys_dir / "legacy.key", key)
    certificate = simulation.world.authority.issue_stock_profile("old.example.com", key.public_key())
    (host.keys_dir / "legacy.pem").write_bytes(certificate)

    simulation.run(Run("adopt", {"keyops_adopt_dir": str(simulation.world.desk / "adopted")}))

    (item,) = yaml.safe_load((simulation.world.desk / "adopted" / f"{host.name}.yml").read_text())["keyops_keys"]
    assert Declaration(item).usage == "authentication"

    host.declare("copy", {"key": item["key"], "usage": "key_agreement", "accept_declared_usage": True})
    outcome = simulation.run(Run("archive"))
    assert not outcome.succeeded and not simulation.state.vault.records
