# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks keep ML-DSA and ML-KEM keys in files that also hold their certificates."""

import pytest
from key_files.post_quantum_files import compute_key_id, create_ca, create_certified_key, openssl
from simulation.player import playbooks
from simulation.player.runs import Run

PASSWORD = "a password of tests"


def run(world, playbook, **variables):
    outcome = playbooks.play(world.build_site(), Run(playbook, variables))
    assert outcome.succeeded, outcome.message


def read_certified_key_id(path):
    """Return the ID of a file's key, after OpenSSL has found its certificate in the same file."""
    content = path.read_bytes()
    if path.suffix == ".p12":
        content = openssl("pkcs12", "-passin", f"pass:{PASSWORD}", "-noenc", stdin=content)
    assert openssl("x509", "-noout", "-pubkey", stdin=content) == openssl("pkey", "-pubout", stdin=content)
    return compute_key_id(content)


@pytest.mark.parametrize(
    ("name", "usage", "algorithm"),
    [
        ("new.p12", "authentication", "ml-dsa-44"),
        ("existing.p12", "authentication", "ml-dsa-65"),
        ("new.pem", "authentication", "ml-dsa-87"),
        ("new.pem", "key_transport", "ml-kem-1024"),
    ],
)
def test_provision_and_rotate(simulation, tmp_path, name, usage, algorithm):
    world = simulation.world
    world.use_post_quantum_keys()
    host = world.add_host()
    path = host.keys_dir / name
    request = {"path": str(host.keys_dir / "a.csr"), "subject": "CN=a"}
    item = {"key": str(path), "certificate": str(path), "usage": usage, "algorithm": algorithm, "request": request}
    if path.suffix == ".p12":
        item["passphrase"] = PASSWORD
    if path.stem == "existing":
        existing = create_certified_key(create_ca(tmp_path / "ca"), tmp_path / "a.key", algorithm, "digitalSignature")
        existing.write_pkcs12(path, PASSWORD)
    host.items["bundle"] = {**item, "verify": False}

    run(world, "provision")
    first = read_certified_key_id(path)
    run(world, "rotate", keyops_rotate_key_ids=[first])
    assert read_certified_key_id(path) != first

    content = path.read_bytes()
    run(world, "provision")
    assert path.read_bytes() == content
