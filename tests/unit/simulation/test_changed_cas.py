# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA on a host is known by its key and chain, and one rotation works from the root down."""

from pathlib import Path

import pytest
from cryptography import x509
from issuers.new_fleet import NewFleet, build_issuer, verifies
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import ca_lineages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.ca_lineages import CaChange


def read(item):
    return x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes())


def read_key_id(item):
    return identity.key_id_of_public_key(read(item).public_key())


class Hierarchy:
    """A root and intermediates on ca1, and a server's key on each of two other hosts."""

    def __init__(self, directory, intermediates=1):
        self.fleet = NewFleet(directory, "web1", "web2", "ca1")
        self.cas = [self.fleet.declare("ca1", "root", "ca", "self_signed")]
        for level in range(intermediates):
            issuer = build_issuer(self.cas[-1], "ca1", days=1800 - 600 * level)
            self.cas.append(self.fleet.declare("ca1", f"level{level}", "ca", issuer))
        issuer = build_issuer(self.cas[-1], "ca1")
        self.leaves = [self.fleet.declare(host, "www", "tls_server", issuer) for host in ("web1", "web2")]
        self.succeed("provision")

    def play(self, playbook, limit=None, check_mode=False, **variables):
        vault = {"path": f"{self.fleet.directory}/vault/vault.db", "create": True}
        return self.fleet.play(Run(playbook, limit=limit, check_mode=check_mode), keyops_vault=vault, **variables)

    def succeed(self, playbook, **options):
        outcome = self.play(playbook, **options)
        assert outcome.succeeded, outcome.message
        return outcome

    def replace(self, *items, **options):
        return self.succeed("rotate", keyops_rotate_key_ids=list(map(read_key_id, items)), **options)

    def assert_current(self):
        for leaf in self.leaves:
            assert Path(leaf["certificate"]).read_text().endswith(Path(self.cas[-1]["certificate"]).read_text())
            assert verifies(leaf, self.cas[0])


@pytest.mark.parametrize(
    ("installed", "present", "change"),
    [
        ("issuing root", "issuing root", None),
        ("issuing", "issuing root", None),
        ("issuing root", "issuing root cross", None),
        ("issuing root", "", None),
        ("", "issuing root", None),
        ("issuing root", "new root", CaChange.SAME_ROOT),
        ("issuing middle root", "issuing new root", CaChange.SAME_ROOT),
        ("issuing root", "issuing new", CaChange.OTHER_ROOT),
        ("root", "new", CaChange.OTHER_ROOT),
    ],
)
def test_lineages_are_compared(installed, present, change):
    assert ca_lineages.compare(installed.split(), present.split()) is change


@pytest.mark.parametrize("intermediates", [1, 2])
def test_one_run_follows_a_new_issuer_key_and_certifies_no_key_twice(tmp_path, intermediates):
    site = Hierarchy(tmp_path, intermediates)
    outcome = site.replace(site.cas[1], site.leaves[0])

    assert "New records of a CA" not in outcome.output
    site.assert_current()
    assert len(list(tmp_path.glob("web1/www.pem.*"))) == 1
    assert not site.succeed("rotate").changed


@pytest.mark.full
def test_a_ca_outside_the_limit_is_asked_once(tmp_path):
    site = Hierarchy(tmp_path)
    idle = site.succeed("rotate", limit="web1,web2")
    assert idle.output.count(" keyops.lifecycle.applied_keys ") == 2
    site.replace(site.cas[1], limit="ca1")

    predicted = site.succeed("rotate", limit="web1,web2", check_mode=True)
    assert predicted.changed and CaChange.SAME_ROOT.value in predicted.output
    outcome = site.succeed("rotate", limit="web1,web2")
    assert outcome.output.count(" keyops.lifecycle.revoked_certificates ") == 1
    site.assert_current()


@pytest.mark.full
def test_certificates_move_to_a_new_root_on_request(tmp_path):
    site = Hierarchy(tmp_path)
    root, issuing = site.cas
    for replaced, kept in [(root, issuing), (issuing, site.leaves[0])]:
        before = read(kept)
        outcome = site.replace(replaced)
        assert read(kept) == before
        assert f"keyops_rotate_key_ids={read_key_id(kept)}" in outcome.output
        assert kept["key"] in site.succeed("status").screen.partition("Former CA")[2].partition("Next to expire")[0]

    site.replace(*site.leaves)
    site.assert_current()
    assert "Former CA" not in site.succeed("status").screen


@pytest.mark.full
def test_an_intermediate_moves_to_a_new_root_with_its_key(tmp_path):
    site = Hierarchy(tmp_path)
    root, issuing = site.cas
    key_id = read_key_id(issuing)
    site.replace(root)
    Path(issuing["certificate"]).unlink()

    outcome = site.succeed("rotate")
    assert read_key_id(issuing) == key_id and verifies(issuing, root)
    assert f"keyops_rotate_key_ids={read_key_id(site.leaves[0])}" in outcome.output


@pytest.mark.full
def test_one_run_moves_everything_from_a_banned_root(tmp_path):
    site = Hierarchy(tmp_path)
    stolen = read_key_id(site.cas[0])
    outcome = site.play(
        "compromise",
        keyops_compromised_keys=[stolen],
        keyops_reason="stolen",
        keyops_audit_paths=[str(tmp_path / "ca1")],
    )
    assert read_key_id(site.cas[0]) != stolen, outcome.message

    site.succeed("rotate")
    site.assert_current()


@pytest.mark.full
def test_later_batches_follow_a_new_issuer_key(tmp_path):
    site = Hierarchy(tmp_path)
    site.replace(site.cas[1], limit="ca1")

    outcome = site.succeed("rotate", keyops_serial=1)
    assert outcome.output.count(" keyops.lifecycle.revoked_certificates ") == len(site.cas)
    site.assert_current()
