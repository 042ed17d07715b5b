# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Changing the items and running rotate is the whole migration to post-quantum keys."""

from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import mldsa, mlkem
from simulation.player.runs import Run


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


def test_an_audit_before_the_rotation_raises_no_alarm(simulation, items):
    simulation.world.office.add_post_quantum_keys()
    simulation.run(Run("audit"))

    run(simulation, "status", "rotate", "status")

    assert isinstance(read_certified_key(items["mail"]), mlkem.MLKEM768PublicKey)
