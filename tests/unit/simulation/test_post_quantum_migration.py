# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Changing the items and running rotate is the whole migration to post-quantum keys."""

from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import mldsa, mlkem
from simulation.player.runs import Run
from simulation.services import PASSPHRASE


def run(simulation, *playbooks):
    for playbook in playbooks:
        outcome = simulation.run(Run(playbook))
        assert outcome.succeeded, outcome.message


def read_certified_key(item):
    return x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes()).public_key()


@pytest.fixture(name="items")
def _items(simulation):
    items = simulation.world.add_host("mail", "www").items
    run(simulation, "provision")
    items["mail"].update(algorithm="ml-kem-768", usage="key_transport")
    items["www"].update(algorithm="ml-dsa-65")
    return items


def test_the_old_and_the_new_decryption_key_are_archived_with_their_own_usages(simulation, items):
    simulation.world.office.add_post_quantum_keys()

    run(simulation, "rotate", "provision", "archive", "status")

    assert isinstance(read_certified_key(items["mail"]), mlkem.MLKEM768PublicKey)
    assert isinstance(read_certified_key(items["www"]), mldsa.MLDSA65PublicKey)
    archived = {(series[-1]["algorithm"], series[-1]["usage"]) for series in simulation.state.vault.records.values()}
    assert archived == {("ec-p256", "key_agreement"), ("ml-kem-768", "key_transport")}


def test_only_the_decryption_key_waits_for_the_agents(simulation, items):
    old_key = Path(items["mail"]["key"]).read_bytes()

    outcome = simulation.run(Run("rotate"))

    assert "need the post-quantum layer" in outcome.message
    assert Path(items["mail"]["key"]).read_bytes() == old_key
    assert not Path(items["mail"]["key"] + ".next").exists()
    assert isinstance(read_certified_key(items["www"]), mldsa.MLDSA65PublicKey)


def test_a_stolen_key_is_replaced_by_an_ml_kem_key_only_with_the_layer(simulation, items):
    key_id = simulation.state.find_key(items["mail"]["key"]).key_id
    compromise = Run("compromise", {"keyops_compromised_keys": [key_id], "keyops_reason": "stolen"})

    outcome = simulation.run(compromise)
    assert not outcome.succeeded
    assert "need the post-quantum layer" in outcome.screen
    assert simulation.state.find_key(items["mail"]["key"]).key_id == key_id

    simulation.world.office.add_post_quantum_keys()
    outcome = simulation.run(compromise)
    assert outcome.succeeded, outcome.message
    assert isinstance(read_certified_key(items["mail"]), mlkem.MLKEM768PublicKey)


def test_an_audit_before_the_rotation_raises_no_alarm(simulation, items):
    simulation.world.office.add_post_quantum_keys()

    run(simulation, "audit", "status", "rotate", "status")

    assert isinstance(read_certified_key(items["mail"]), mlkem.MLKEM768PublicKey)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("was_encrypted", [True, False])
def test_a_request_describes_the_predecessor(simulation, was_encrypted):
    simulation.world.office.add_post_quantum_keys()
    host = simulation.world.add_host("mail")
    item = host.items["mail"]
    item.pop("passphrase", None)
    if was_encrypted:
        item["passphrase"] = PASSPHRASE
    run(simulation, "provision")
    item.update(algorithm="ml-kem-768", usage="key_transport")
    run(simulation, "rotate")
    item["passphrase"] = PASSPHRASE
    (predecessor,) = host.keys_dir.glob("mail.key.*")
    restore = Run("restore_host", {"keyops_host": host.name})

    assert f"{predecessor} is already present and intact" in simulation.run(restore).screen

    predecessor.unlink()
    assert "requested only if you name it in keyops_request_places" in simulation.run(restore).screen


def test_a_successor_without_a_csr_asks_for_the_option_request(simulation, items):
    simulation.world.office.add_post_quantum_keys()
    request = items["mail"].pop("request")
    outcome = simulation.run(Run("rotate"))
    assert "Add request" in outcome.screen
    assert "certify" not in [remedy["action"] for remedy in outcome.remedies]

    items["mail"]["request"] = request
    run(simulation, "rotate")
    assert isinstance(read_certified_key(items["mail"]), mlkem.MLKEM768PublicKey)


def test_a_successor_that_cannot_sign_its_csr_names_the_issuer_that_certifies_it(simulation, items):
    simulation.world.office.add_post_quantum_keys()
    items["mail"]["issuer"] = False
    assert "cannot sign its CSR" in simulation.run(Run("rotate")).screen

    del items["mail"]["issuer"]
    run(simulation, "rotate")
    assert isinstance(read_certified_key(items["mail"]), mlkem.MLKEM768PublicKey)
