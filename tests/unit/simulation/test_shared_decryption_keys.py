# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Two mail servers: a failure while they have different keys, and one certificate once they share a key."""

import subprocess
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from plays import problem_ends
from simulation import pki, services
from simulation.player.runs import Run
from simulation.remedies.registry import follow
from simulation.runner import Manner
from simulation.steps.sharing import ADDRESS, declare_address

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import shared_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    host_states,
    key_notes,
    notes,
    reported_revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

WARNING = f"host1 and host2 have different decryption keys for {ADDRESS}"
CAREFULLY = Manner(is_previewed=True, is_repeated=True)


def run(simulation, playbook, host=None, manner=None, **variables):
    outcome = simulation.run(Run(playbook, variables, host.name if host else None), manner)
    assert outcome.succeeded, outcome.message
    return outcome


def add_server(simulation):
    host = simulation.world.add_host("mail")
    declare_address(host)
    return host


def split_address(simulation, host):
    """Give a host its own key for the address, and withdraw the consent."""
    host.items["mail"]["split_shared"] = True
    run(simulation, "provision", host)
    del host.items["mail"]["split_shared"]
    outcome = simulation.run(Run("provision", limit=host.name))
    assert [problem.id for problem in outcome.problems] == ["split-address"] and WARNING in outcome.screen
    return outcome


def follow_recovery(simulation, outcome):
    outcome.remedies = [remedy for remedy in outcome.remedies if remedy["action"] == "recover"][:1]
    follow(simulation, simulation.last.run, outcome)


def get_file(host, option):
    return Path(host.items["mail"][option])


def read_certificate(host):
    return x509.load_pem_x509_certificate(get_file(host, "certificate").read_bytes())


def copy_key(simulation):
    """Provision one server, and give a second one only its key."""
    first = add_server(simulation)
    run(simulation, "provision")
    second = add_server(simulation)
    get_file(second, "key").touch(0o600)
    get_file(second, "key").write_bytes(get_file(first, "key").read_bytes())
    return first, second


def open_vault(simulation):
    return SqliteVault(str(simulation.world.vault_path))


def follow_warning(simulation, outcome, host, name):
    """Take the steps of the manual: keep the host's key under another name, and recover the other host's."""
    item = host.items["mail"]
    old_key = get_file(host, "key").rename(host.keys_dir / f"{name}.key")
    get_file(host, "certificate").rename(host.keys_dir / f"{name}.pem")
    host.items[name] = {
        "key": str(old_key),
        **{option: item[option] for option in ("usage", "algorithm", "passphrase")},
    }
    follow_recovery(simulation, outcome)
    assert WARNING not in run(simulation, "provision", host).screen


def assert_decrypts(sender_view, receiver):
    encrypt = ["openssl", "cms", "-encrypt", "-aes256", get_file(sender_view, "certificate")]
    message = subprocess.check_output(encrypt, input=b"hello")
    decrypt = ["openssl", "cms", "-decrypt", "-passin", f"pass:{services.PASSPHRASE}"]
    decrypt += ["-recip", get_file(receiver, "certificate"), "-inkey", get_file(receiver, "key")]
    assert subprocess.check_output(decrypt, input=message) == b"hello"


def test_the_remedy_leads_to_one_key_also_after_a_rotation(simulation):
    first = add_server(simulation)
    second = add_server(simulation)
    run(simulation, "provision", first)
    outcome = split_address(simulation, second)
    assert WARNING in simulation.run(Run("provision", check_mode=True)).screen
    follow_warning(simulation, outcome, second, "own")
    assert_decrypts(first, second)
    run(simulation, "audit")
    assert simulation.counts["sharing: the audit accepts declared copies"]

    first.items["mail"]["split_shared"] = True
    key_id = pki.compute_key_id(read_certificate(first).public_key())
    outcome = run(simulation, "rotate", first, keyops_rotate_key_ids=[key_id])
    assert WARNING in outcome.screen
    follow_warning(simulation, outcome, second, "shared")
    assert_decrypts(first, second)
    assert WARNING not in run(simulation, "rotate").screen
    run(simulation, "audit")


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("end", ["retired", "expired", "revoked", "reported", "removed", "readdressed"])
def test_the_problem_of_separate_runs_ends(simulation, end):
    simulation.world.is_ca_on_controller = end != "retired"
    first = add_server(simulation)
    second = add_server(simulation)
    second.items["mail"]["request"]["subject_alt_name"] = ["email:Mail@example.com"]
    assert WARNING not in run(simulation, "provision", first).screen
    split_address(simulation, second)

    if end == "retired":
        with open_vault(simulation) as vault:
            host_states.add(vault, first.name, host_states.RETIRED, "replaced")
    elif end == "expired":
        simulation.world.clock.advance(days=91)
    elif end == "revoked":
        note_revocation(simulation, first)
    elif end == "reported":
        with open_vault(simulation) as vault:
            reported_revocations.record(vault, [read_certificate(first).fingerprint(hashes.SHA256()).hex()])
    elif end == "removed":
        first.items["mail"].update(state="absent", destroy_unarchived=True)
        run(simulation, "provision", first)
    else:
        first.items["mail"]["request"]["subject_alt_name"] = ["email:other@example.com"]
        run(simulation, "provision", first)
    assert WARNING not in run(simulation, "provision", second).screen


def test_only_one_host_generates_the_key_of_an_address_and_the_other_recovers_it(simulation):
    first = add_server(simulation)
    second = add_server(simulation)
    for check_mode in (True, False, False):
        outcome = simulation.run(Run("provision", check_mode=check_mode))
        assert [(failure["host"], failure["error_class"]) for failure in outcome.failures] == [
            ("host2", "SharingRefused")
        ]
    assert not get_file(second, "key").exists()

    follow_recovery(simulation, outcome)
    run(simulation, "provision")
    assert read_certificate(first) == read_certificate(second)


@pytest.mark.parametrize("action", ["retire_if_gone", "set_option"])
def test_a_key_is_replaced_once_its_unknown_sharer_is_settled(simulation, action):
    first, second = copy_key(simulation)
    run(simulation, "provision")
    simulation.world.hosts.remove(second)
    second.install()
    key_id = pki.compute_key_id(read_certificate(first).public_key())
    rotation = Run("rotate", {"keyops_rotate_key_ids": [key_id]})

    outcome = simulation.run(rotation)
    assert "(unknown-sharer)" in outcome.message
    outcome.remedies = [remedy for remedy in outcome.remedies if remedy["action"] == action]
    follow(simulation, rotation, outcome)

    run(simulation, "rotate", **rotation.variables)
    assert pki.compute_key_id(read_certificate(first).public_key()) != key_id


def test_two_keys_for_an_address_pass_with_the_consent_of_both_hosts(simulation):
    first = add_server(simulation)
    second = add_server(simulation)
    run(simulation, "provision", first)
    split_address(simulation, second)

    outcome = simulation.run(Run("provision"))
    outcome.remedies = [remedy for remedy in outcome.remedies if remedy["action"] == "set_option"]
    follow(simulation, simulation.last.run, outcome)
    run(simulation, "provision")


def note_revocation(simulation, host):
    with open_vault(simulation) as vault:
        key_notes.add_revocations(vault, {read_certificate(host).fingerprint(hashes.SHA256()).hex(): "operator"})


def test_signing_keys_may_differ(simulation):
    for _count in range(2):
        host = simulation.world.add_host("smime", "backup")
        host.items["smime"]["request"]["subject_alt_name"] = [f"email:{ADDRESS}"]
    assert WARNING not in run(simulation, "provision").screen


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("is_ca_on_controller", [True, False])
def test_sharers_have_one_certificate_through_renewals(simulation, is_ca_on_controller):
    simulation.world.is_ca_on_controller = is_ca_on_controller
    first, second = copy_key(simulation)
    assert WARNING not in run(simulation, "provision", second, CAREFULLY).screen
    assert get_file(first, "certificate").read_bytes() == get_file(second, "certificate").read_bytes()

    get_file(first, "certificate").unlink()
    run(simulation, "provision", first)
    assert_decrypts(second, first)

    for limits in ([None], [second, first]):
        previous = read_certificate(first)
        simulation.world.clock.advance(days=65)
        for limit in limits:
            run(simulation, "rotate", limit, CAREFULLY)
        assert read_certificate(first) == read_certificate(second) != previous


def test_the_host_that_loses_a_race_takes_the_certificate_of_the_winner(simulation, monkeypatch):
    first, second = copy_key(simulation)
    simulation.world.clock.advance(days=65)
    run(simulation, "rotate", first)
    find_ends = numbered.find_ends

    def find_earlier_ends(vault, path_of, names):
        ends = find_ends(vault, path_of, names)
        return dict.fromkeys(ends, 1) if path_of is paths.chosen_certificate else ends

    monkeypatch.setattr(numbered, "find_ends", find_earlier_ends)
    run(simulation, "provision", second)
    assert read_certificate(first) == read_certificate(second)


def test_a_certificate_from_an_earlier_release_is_shared(simulation, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(shared_certificates, "choose", lambda _context, plans: plans)
        first, second = copy_key(simulation)
    run(simulation, "provision", second)
    assert read_certificate(first) == read_certificate(second)


def test_the_only_host_of_a_key_gets_a_new_certificate(simulation):
    host = add_server(simulation)
    run(simulation, "provision")
    previous = read_certificate(host)
    get_file(host, "certificate").unlink()
    run(simulation, "provision")
    assert read_certificate(host) != previous


@pytest.mark.full(except_first=3)
@pytest.mark.parametrize("flaw", ["expired", "revoked", "subject", "issuer", "signature", "damaged"])
def test_an_unsuitable_certificate_is_not_taken(simulation, flaw):
    use_root_ca(simulation.world.authority)
    first, second = copy_key(simulation)
    world = simulation.world
    world.hosts.remove(first)  # the simulation's promise does not know of these notes
    unsuitable = read_certificate(first)
    if flaw == "expired":
        world.clock.advance(days=91)
    elif flaw == "revoked":
        note_revocation(simulation, first)
    elif flaw == "subject":
        second.items["mail"]["request"]["subject"] = "CN=other"
    elif flaw == "issuer":
        other = pki.Authority(world.directory / "other-ca", world.clock)
        settings = {"key": str(other.key_path), "certificate": str(other.certificate_path)}
        second.items["mail"]["issuer"] = {"authority": settings}
    else:
        der = unsuitable.public_bytes(Encoding.DER)
        store_claim(simulation, der[:-8] + bytes(8) if flaw == "signature" else der[:-8])

    run(simulation, "provision", second)
    assert read_certificate(second).serial_number != unsuitable.serial_number


def use_root_ca(authority):
    """Make the CA self-signed. It then sends no chain, whose validation would already reveal a wrong signature."""
    certificate = x509.CertificateBuilder(
        issuer_name=authority.certificate.subject,
        subject_name=authority.certificate.subject,
        public_key=authority.certificate.public_key(),
        serial_number=1,
        not_valid_before=authority.certificate.not_valid_before_utc,
        not_valid_after=authority.certificate.not_valid_after_utc,
    ).add_extension(x509.BasicConstraints(True, None), critical=True)
    key = services.load_private_key(authority.key_path.read_bytes())
    authority.certificate_path.write_bytes(certificate.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM))


def store_claim(simulation, der):
    note = notes.dump("keyops-chosen-certificate/1", host="host1", certificate=canonical.encode_base64(der))
    with open_vault(simulation) as vault:
        (path,) = vault.list("signing/chosen/")
        vault.create({path[:-1] + "2": note})


def test_a_recovered_certificate_follows_a_change_of_the_ca(simulation):
    world = simulation.world
    first = add_server(simulation)
    second = add_server(simulation)
    run(simulation, "provision", first)
    follow_warning(simulation, split_address(simulation, second), second, "own")
    previous = read_certificate(second)
    world.authority = pki.Authority(world.directory / "new-ca", world.clock)

    run(simulation, "rotate")

    assert read_certificate(first) == read_certificate(second) != previous


def test_a_split_address_is_a_problem_until_its_items_allow_it(simulation):
    first = add_server(simulation)
    run(simulation, "provision")
    second = add_server(simulation)
    split_address(simulation, second)

    def allow(_problem):
        first.items["mail"]["split_shared"] = second.items["mail"]["split_shared"] = True

    problem_ends.check("split-address", lambda added: simulation.run(Run("provision", added)), "split_shared", allow)
