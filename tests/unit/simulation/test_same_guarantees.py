# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The same events happen to a host's key and to a person's, and must have the same results."""

import shutil
from pathlib import Path

import pytest
from cryptography import x509
from issuers.mail_office import HOST, PERSON, MailOffice
from simulation import pki

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


def read_ca(item):
    return x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes())


def read_ca_key_id(item):
    return pki.compute_key_id(read_ca(item).public_key())


def assert_crl_is_kept_current(office, ca):
    """Let a CRL of 30 days fall due, and require that the nightly run alone renews it."""
    office.world.clock.advance(days=25)
    office.run_nightly()
    crls = [x509.load_pem_x509_crl(path.read_bytes()) for path in office.directory.glob("ca1/**/crl.pem")]
    (crl,) = [crl for crl in crls if crl.is_signature_valid(ca.public_key())]
    assert (crl.next_update_utc - office.world.clock.now()).days > 20


def move_to(office, ca):
    """Require that a host moves to a CA at once. A person is named, and has the old CA's CRL until they are moved."""
    outcome = office.run_nightly()
    if office.holder == PERSON:
        assert "former CA (1): anna" in outcome.screen
        assert "former CA: anna" in office.succeed("status").screen
        assert_crl_is_kept_current(office, office.first_ca)
        office.run_nightly(keyops_rotate_before=times.format_time(times.now()))
    office.read_certificate().verify_directly_issued_by(read_ca(ca))


def let_crl_fall_due(office):
    certificate = office.read_certificate()
    assert_crl_is_kept_current(office, office.first_ca)
    assert office.read_certificate() == certificate


def replace_ca(office):
    move_to(office, office.add_ca("second"))


def rekey_ca(office):
    office.succeed("rotate", "ca1", keyops_rotate_key_ids=[read_ca_key_id(office.ca)])
    move_to(office, office.ca)


def steal_ca(office):
    stolen = read_ca_key_id(office.ca)
    theft = {"keyops_compromised_keys": [stolen], "keyops_reason": "stolen"}
    outcome = office.play("compromise", **theft)
    assert not outcome.succeeded
    assert [problem.id for problem in outcome.problems] == ["certificates-from-stolen-ca"]
    office.run_nightly()
    office.succeed("compromise", **theft)
    assert read_ca_key_id(office.ca) != stolen
    office.read_certificate().verify_directly_issued_by(read_ca(office.ca))


def write_off_archive(office):
    office.write_off()
    if office.holder == HOST:  # it still has the key
        outcome = office.play(office.nightly, "mail1")
        assert not outcome.succeeded
        assert [problem.id for problem in outcome.problems] == ["unrecoverable-key-in-use"]
        assert "its archive was written off" in outcome.message
        assert "which archives it for today's agents" in outcome.message
        office.succeed("apply", "mail1")
    else:
        office.run_nightly()


def restore_vault(office):
    vault = office.world.vault_path
    backup = shutil.copy(vault, office.directory / "backup.db")
    first_key_id = office.read_key_id()
    office.world.clock.advance(days=340)
    office.run_nightly()
    later_key_id = office.read_key_id()
    assert later_key_id != first_key_id
    newer = vault.rename(vault.with_name("newer.db"))
    shutil.copy(backup, vault)

    assert "keyops_accept_rollback" in office.play(office.nightly, "mail1").screen
    assert not office.play("status").succeeded
    office.succeed("merge", keyops_vault_copy=str(newer), keyops_accept_rollback="disk failure")
    office.run_nightly()
    assert office.read_key_id() == later_key_id


@pytest.mark.parametrize("holder", [HOST, PERSON])
@pytest.mark.parametrize("event", [let_crl_fall_due, replace_ca, rekey_ca, steal_ca, write_off_archive, restore_vault])
def test_the_key_in_use_is_valid_and_recoverable_after_an_event(simulation, event, holder):
    office = MailOffice(simulation, holder)
    office.supply()

    event(office)

    assert not office.succeed(office.nightly, "mail1").changed
    status = office.read_status()
    totals = status["certificates" if holder == HOST else "delivered"]
    assert {state for state, count in totals["counts"].items() if count} == {"valid"}
    assert not totals["former_ca"]
    simulation.settle()
    assert simulation.state.vault.can_open(office.read_key_id(), office.world.office.list_current())
