# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks certify keys that cannot sign with the issuer authority, and generate none for other issuers."""

from pathlib import Path

import pytest
from cryptography import x509
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_public_key


def run(simulation, playbook, **variables):
    outcome = simulation.run(Run(playbook, variables))
    assert outcome.succeeded, outcome.message


def read_certified_key_id(item):
    certificate = x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes())
    return key_id_of_public_key(certificate.public_key())


@pytest.mark.parametrize(("algorithm", "is_ca_on_controller"), [("ml-kem-768", False), ("x448", True)])
def test_rotation_compromise_and_renewal(simulation, algorithm, is_ca_on_controller):
    world = simulation.world
    world.is_ca_on_controller = is_ca_on_controller
    if algorithm == "ml-kem-768":
        world.use_post_quantum_keys()
    item = world.add_host("mail").items["mail"]
    item["algorithm"] = algorithm

    run(simulation, "provision")
    first = read_certified_key_id(item)
    run(simulation, "rotate", keyops_rotate_key_ids=[first])
    second = read_certified_key_id(item)
    run(simulation, "compromise", keyops_compromised_keys=[second], keyops_reason="stolen")
    third = read_certified_key_id(item)
    assert len({first, second, third}) == 3

    old_certificate = Path(item["certificate"]).read_bytes()
    item["reuse_key"] = True
    world.clock.advance(days=70)
    run(simulation, "rotate")
    assert Path(item["certificate"]).read_bytes() != old_certificate
    assert read_certified_key_id(item) == third
    run(simulation, "status")


def test_no_successor_is_generated_for_an_issuer_that_cannot_certify_it(simulation):
    host = simulation.world.add_host("mail")
    run(simulation, "provision")
    files = set(host.keys_dir.iterdir())
    host.items["mail"].update(algorithm="x25519", issuer={"pki": {"role": "mail"}})
    for check_mode in (True, False):
        outcome = playbooks.play(simulation.world.build_site(), Run("rotate", check_mode=check_mode))
        assert "the issuer pki cannot certify x25519 keys" in outcome.message
    assert set(host.keys_dir.iterdir()) == files
