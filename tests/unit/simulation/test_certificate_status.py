# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook status reports certificates, services and CAs on a controller that has only the vault."""

from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from issuers.declared_ca import declare_root_ca
from simulation import drill
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status.screen import list_sections
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    key_notes,
    observed_keys,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault


def provision(simulation, *names):
    host = simulation.world.add_host(*names)
    assert simulation.run(Run("provision")).succeeded
    return host


def read_states(simulation):
    return {Path(row["key"]).stem: row["state"] for row in drill.read_status_file(simulation.world)["installed"]}


def read_summary(simulation):
    return drill.read_status_file(simulation.world)["certificates"]


def show(simulation, succeeds=True):
    outcome = simulation.run(Run("status"))
    assert outcome.succeeded == succeeds, outcome.message
    return outcome.screen


@pytest.mark.parametrize("is_ca_on_controller", [True, False])
def test_a_fleet_with_only_signing_keys_misses_its_rotations(simulation, is_ca_on_controller):
    world = simulation.world
    world.is_ca_on_controller = is_ca_on_controller
    world.variables["keyops_recovery_groups"] = []
    host = provision(simulation, "api")
    assert read_summary(simulation)["cas"][0]["crl_state"] == "valid"
    simulation.run(Run("rotate"))

    host.is_reachable = False
    for days, state in ((59, "valid"), (2, "due"), (15, "overdue"), (15, "expired")):
        world.clock.advance(days=days)
        assert read_states(simulation) == {"api": state}
    screen = show(simulation, succeeds=False)
    assert "api.key: expired" in screen and "CRL EXPIRED" in screen and "keyops.lifecycle.apply" in screen

    host.is_reachable = True
    simulation.run(Run("rotate"))
    screen = show(simulation)
    assert "1 valid" in screen and "Next to expire" in screen and "nothing to do" in screen


def test_the_ca_is_due_when_rotations_warn_of_it(simulation):
    provision(simulation, "api")
    for days, is_due in ((549, False), (2, True)):
        simulation.world.clock.advance(days=days)
        assert ("no certificate from it lasts longer" in simulation.run(Run("rotate")).screen) == is_due
        assert ("Renew the certificate of the CA" in show(simulation)) == is_due

    simulation.world.authority.renew()
    simulation.run(Run("rotate"))
    assert read_summary(simulation)["cas"][0]["state"] == "valid"


@pytest.mark.parametrize("key_identifiers", ["", "subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid:always"])
def test_a_root_in_the_inventory_is_listed_once_and_is_not_due(simulation, tmp_path, key_identifiers):
    world = simulation.world
    (tmp_path / "extensions").write_text(f"{key_identifiers}\n")
    declare_root_ca(world, "-extfile", tmp_path / "extensions")
    world.add_host("api")
    for playbook in ("provision", "rotate"):
        assert playbooks.play(world.build_site(), Run(playbook)).succeeded

    (ca,) = read_summary(simulation)["cas"]
    assert (ca["state"], ca["certificate_count"]) == ("valid", 1)
    assert read_states(simulation) == {"ca": "valid", "api": "valid"}


def test_a_certificate_that_was_recorded_without_its_optional_member_is_read(simulation):
    def dump_without_member(observed):
        members = dump(observed)
        members["certificate"].pop("is_self_signed", None)
        return members

    dump = observed_keys._dump
    with mock.patch.object(observed_keys, "_dump", dump_without_member):
        provision(simulation, "api")

    assert read_states(simulation) == {"api": "valid"}


def test_a_failed_renewal_is_not_reported_as_healthy(simulation):
    host = provision(simulation, "www", "mail")
    simulation.settle()
    host.set_service_fault("nginx", "ignores")
    host.set_service_fault("gateway", "fails")
    simulation.world.clock.advance(days=80)
    assert not simulation.run(Run("rotate")).succeeded

    summary = read_summary(simulation)
    assert [row["key"] for row in summary["overdue"]] == [host.items["www"]["key"]], "it was restored"
    assert [row["key"] for row in summary["unverified"]] == [host.items["mail"]["key"]]

    host.set_service_fault("nginx", "")
    host.set_service_fault("gateway", "")
    assert simulation.run(Run("rotate")).succeeded
    assert read_states(simulation) == {"www": "valid", "mail": "valid"}


@pytest.mark.parametrize("removed", [["restart"], ["restart", "certificate", "request"]])
def test_a_key_is_not_unverified_once_its_item_names_no_service(simulation, removed):
    host = provision(simulation, "api", "mail")
    simulation.settle()
    host.set_service_fault("gateway", "fails")
    host.items["mail"]["request"]["subject_alt_name"] = ["DNS:smtp.example.com"]
    assert not simulation.run(Run("provision")).succeeded
    assert len(read_summary(simulation)["unverified"]) == 1

    item = host.items.pop("mail")
    host.items["unserved"] = {option: value for option, value in item.items() if option not in removed}
    assert simulation.run(Run("provision")).succeeded

    assert read_summary(simulation)["unverified"] == []
    assert ("mail" in read_states(simulation)) == ("certificate" not in removed)


def test_only_keys_that_are_still_in_use_become_overdue(simulation):
    host = provision(simulation, "api", "smtp", "www", "shop", "partner")
    host.items["api"]["state"] = "absent"
    simulation.run(Run("provision"))
    Path(host.items.pop("smtp")["key"]).unlink()
    del host.items["shop"]
    simulation.run(Run("rotate"))
    with SqliteVault(str(simulation.world.vault_path)) as vault:
        bans.add(vault, {simulation.state.find_key(host.items["www"]["key"]).key_id: ""}, "stolen")

    simulation.world.clock.advance(days=80)
    assert read_states(simulation) == {"www": "banned", "shop": "overdue", "partner": "unknown"}


def test_the_step_for_an_unknown_certificate_makes_it_known(simulation):
    item = provision(simulation, "partner").items["partner"]
    assert "Have a CA sign the CSR" in show(simulation)
    csr = x509.load_pem_x509_csr(Path(item["request"]["path"]).read_bytes())
    Path(item["certificate"]).write_bytes(simulation.world.authority.answer(csr))
    simulation.run(Run("provision"))
    assert read_states(simulation) == {"partner": "valid"}


def test_a_key_whose_successor_was_not_recorded_is_not_valid(simulation):
    key = provision(simulation, "api").items["api"]["key"]
    switch = {"key": key, "old_key_id": simulation.state.find_key(key).key_id, "key_id": "0" * 64}
    with SqliteVault(str(simulation.world.vault_path)) as vault:
        key_notes.add_replacements(vault, "host1", [switch])
    assert read_states(simulation) == {"api": "replaced"}


def test_a_retired_host_is_neither_overdue_nor_missing(simulation):
    world = simulation.world
    retired = provision(simulation, "backup")
    dropped = provision(simulation, "backup")
    world.add_host()
    assert simulation.run(Run("retire_host", {"keyops_host": retired.name, "keyops_reason": "sold"})).succeeded
    world.hosts.remove(dropped)
    assert [row["text"] for row in drill.read_status_file(world)["without_host"]] == [dropped.name]

    world.hosts.append(retired)
    world.clock.advance(days=100)
    summary = read_summary(simulation)
    assert summary["overdue"] == summary["unusable"] == summary["cas"] == []
    assert summary["unrecorded_hosts"] == ["host3"]


def read_unlisted(simulation):
    return {row["host"]: row for row in drill.read_status_file(simulation.world)["unlisted_hosts"]}


def test_hosts_that_left_are_listed_until_they_are_retired_or_their_certificates_expire(simulation):
    world = simulation.world
    _staying, retired, expiring, archiving = (provision(simulation, name) for name in ("api", "api", "api", "backup"))
    for host in (retired, expiring, archiving):
        world.hosts.remove(host)
    rows = read_unlisted(simulation)
    assert rows.keys() == {retired.name, expiring.name, archiving.name}
    assert (rows[retired.name]["certificate_count"], rows[retired.name]["archived_key_count"]) == (1, 0)

    variables = {"keyops_host": retired.name, "keyops_host_is_gone": True, "keyops_reason": "scaled in"}
    assert simulation.run(Run("retire_host", variables)).succeeded
    assert read_unlisted(simulation).keys() == {expiring.name, archiving.name}
    world.clock.advance(days=400)
    assert read_unlisted(simulation).keys() == {archiving.name}


def test_a_refused_uri_is_not_recorded(simulation):
    host = provision(simulation, "api")
    host.items["api"]["key"] = "pkcs11:token=a;object=b?module-path=/none.so&pin-value=swordfish"
    for playbook in ("provision", "rotate"):
        assert not playbooks.play(simulation.world.build_site(), Run(playbook)).succeeded
    assert not any(b"swordfish" in content for content in simulation.ledger.observe().vault.objects.values())


def test_the_certificate_of_an_owner_who_has_left_needs_no_renewal(simulation):
    provision(simulation, "alice")
    departure = Run("compromise", {"keyops_departed_owner": "alice@example.com", "keyops_reason": "left"})
    assert playbooks.play(simulation.world.build_site(), departure).succeeded
    simulation.world.clock.advance(days=100)
    assert playbooks.play(simulation.world.build_site(), Run("rotate")).succeeded
    assert read_states(simulation) == {"alice": "withdrawn"}


def test_letters_about_an_expired_recovery_request_are_not_listed(simulation):
    host = provision(simulation, "mail")
    Path(host.items["mail"]["key"]).unlink()
    simulation.run(Run("request", {"keyops_host": host.name, "keyops_reason": "lost"}))
    simulation.run(Run("agents"))
    assert "asked to approve a recovery" in show(simulation)

    simulation.world.clock.advance(days=2)

    assert "asked to approve a recovery" not in show(simulation)


def test_the_report_can_show_a_status_that_an_earlier_release_has_stored(simulation):
    provision(simulation, "mail")
    status = drill.read_status_file(simulation.world)
    del status["certificates"], status["unfinished_departures"]

    assert "1 recoverable" in str(list_sections(status))
