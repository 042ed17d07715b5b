# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA's former key keeps revoking, lost records fail a compromise, and the audit reports an expiring CRL."""

import datetime
import json
import re
import shutil
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from hsm.token_site import TokenSite
from issuers import authorities
from issuers.authorities import verify_with_openssl
from issuers.new_fleet import NewFleet, build_issuer
from key_files.post_quantum_files import compute_key_id, openssl
from plays import problem_ends, story
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import trusted_cas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import authority_crls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import CrlContext
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault


class Site:
    """A root on ca1, and a service's key on web1."""

    def __init__(self, directory, ca_host):
        self.scene = story.Scene(directory)
        (directory / "fleet").mkdir()
        self.fleet = NewFleet(directory / "fleet", "ca1", "web1")
        self.root = self.fleet.declare("ca1", "root", "ca", "self_signed")
        issuer = build_issuer(self.root, ca_host, days=90, crl_url="http://pki.example.com/{key_id}.crl")
        self.leaf = self.fleet.declare("web1", "www", "tls_server", issuer, reuse_key=True)
        for name, variables in self.fleet.hosts.items():
            variables["keyops_audit_paths"] = [str(self.fleet.directory / name)]
        self.succeed("provision")
        self.first_id = compute_key_id(Path(self.root["key"]).read_bytes())
        self.first_root = Path(shutil.copy(self.root["certificate"], directory))
        self.first_leaf = Path(shutil.copy(self.leaf["certificate"], directory))
        self.first_crl = self.fleet.directory / "ca1" / "ca-records" / self.first_id[:16] / "crl.pem"
        self.theft = {"keyops_compromised_certificate": str(self.first_leaf), "keyops_reason": "stolen"}

    def play(self, playbook, limit=None, **variables):
        return self.fleet.play(
            Run(playbook, variables, limit),
            keyops_vault={"backend": "sqlite", "path": str(self.scene.vault_path), "create": True},
            keyops_recovery_groups=self.scene.groups(),
            keyops_audit_crypttab="",
            keyops_audit_weak_keys="off",
        )

    def succeed(self, playbook, limit=None, **variables):
        outcome = self.play(playbook, limit, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def replace_ca_key(self):
        self.succeed("rotate", "ca1", keyops_rotate_key_ids=[self.first_id])

    def recertify(self):
        Path(self.leaf["certificate"]).unlink()
        return self.succeed("provision")

    def revoke(self, path, check_mode=False):
        options = {**build_issuer(self.root)["authority"], "certificates": [Path(path).read_text()]}
        return self.scene.machine("controller").run(
            "revoked_certificates", check_mode, reason="keyCompromise", **options
        )

    def is_first_leaf_revoked(self):
        options = ("-crl_check", "-CRLfile", str(self.first_crl))
        return "certificate revoked" in verify_with_openssl(self.first_root, self.first_leaf.read_text(), *options)


@pytest.fixture(name="site", params=["ca1", pytest.param(None, marks=pytest.mark.full)])
def _site(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Site(tmp_path, request.param)


def pass_time(monkeypatch, days):
    later = times.now() + datetime.timedelta(days=days)
    monkeypatch.setattr(times, "now", lambda: later)


def test_compromise_revokes_with_the_former_key(site):
    site.replace_ca_key()
    assert str(site.first_crl) in site.succeed("compromise", **site.theft).screen
    assert site.is_first_leaf_revoked()


@pytest.mark.full
def test_retire_host_revokes_with_the_former_key(site):
    site.replace_ca_key()
    assert str(site.first_crl) in site.succeed("retire_host", keyops_host="web1", keyops_reason="scrapped").screen
    assert site.is_first_leaf_revoked()


@pytest.mark.full
def test_a_departure_revokes_with_the_former_key(site):
    options = {"key_owner": "alice@example.com", "names": ["alice@example.com"]}
    item = site.fleet.declare("web1", "alice", "tls_client", site.leaf["issuer"], **options)
    site.succeed("provision")
    shutil.copy(item["certificate"], site.first_leaf)
    site.replace_ca_key()
    site.succeed("compromise", keyops_departed_owner="alice@example.com", keyops_reason="resigned")
    assert site.is_first_leaf_revoked()


def test_a_stolen_key_is_revoked_under_each_key_of_the_ca(site):
    site.replace_ca_key()
    site.recertify()
    assert site.revoke(site.leaf["certificate"], check_mode=True)["changed"] and not site.is_first_leaf_revoked()
    result = site.revoke(site.leaf["certificate"])
    assert len(result["results"]) == 1 and result["former_crls"] == [str(site.first_crl)]
    assert site.is_first_leaf_revoked()


def test_a_banned_former_key_signs_nothing(site):
    site.root["old_keys"] = "keep"
    site.replace_ca_key()
    site.play("compromise", keyops_compromised_keys=[site.first_id], keyops_reason="stolen")
    (row,) = site.revoke(site.first_leaf)["results"]
    assert row["state"] == "unknown" and "is banned" in row["problem"]
    assert not site.is_first_leaf_revoked()


def test_the_former_key_signs_its_crl_until_it_can_be_removed(site, monkeypatch):
    site.replace_ca_key()
    before = site.first_crl.read_bytes()
    pass_time(monkeypatch, 11)
    assert "can be removed" not in site.succeed("rotate").output
    assert site.first_crl.read_bytes() != before
    assert not site.succeed("rotate").changed

    pass_time(monkeypatch, 80)
    assert "can be removed" in site.succeed("rotate").output
    site.fleet.hosts["ca1"]["keyops_keys"].append(
        {"key": f"{site.root['key']}.{site.first_id[:16]}", "state": "absent"}
    )
    site.succeed("provision")
    pass_time(monkeypatch, 11)
    assert "former key" not in site.succeed("rotate").output


def test_rotate_does_not_list_the_bans_which_an_archiver_may_not(site, monkeypatch):
    site.replace_ca_key()
    before = site.first_crl.read_bytes()
    pass_time(monkeypatch, 11)
    with mock.patch.object(SqliteVault, "list", autospec=True, side_effect=SqliteVault.list) as listing:
        site.succeed("rotate")
    assert site.first_crl.read_bytes() != before
    assert listing.called and paths.BANS not in [call.args[1] for call in listing.call_args_list]


@pytest.mark.full
def test_the_former_keys_crl_is_not_taken_for_a_forgery(site):
    shutil.copy(site.first_crl, site.fleet.directory / "ca1" / "published.crl")
    output = site.succeed("rotate", keyops_rotate_key_ids=[site.first_id]).output + site.recertify().output
    assert len(list(site.fleet.directory.glob("ca1/ca-records/*/crl.pem"))) == 2
    assert "names this CA" not in output


def test_a_key_is_replaced_only_with_a_crl_url_of_its_own(site):
    site.leaf["issuer"]["authority"]["crl_url"] = "http://pki.example.com/ca.crl"
    refused = site.play("rotate", "ca1", keyops_rotate_key_ids=[site.first_id])
    assert not refused.succeeded and "(fixed-crl-url)" in refused.message
    assert compute_key_id(Path(site.root["key"]).read_bytes()) == site.first_id

    site.leaf["issuer"]["authority"]["crl_url"] = "http://pki.example.com/{key_id}.crl"
    site.replace_ca_key()


def test_a_stolen_key_is_replaced_with_any_crl_url(site):
    site.leaf["issuer"]["authority"]["crl_url"] = "http://pki.example.com/ca.crl"
    site.play("compromise", keyops_compromised_keys=[site.first_id], keyops_reason="stolen")
    assert compute_key_id(Path(site.root["key"]).read_bytes()) != site.first_id


def test_each_key_needs_its_own_crl_url(site):
    site.leaf["issuer"]["authority"]["crl_url"] = "http://pki.example.com/ca.crl"
    site.recertify()
    expires = f"{datetime.date.today() + datetime.timedelta(days=2)}"
    accepted = [{"id": "fixed-crl-url", "place": site.root["key"], "reason": "a test", "expires": expires}]
    site.succeed("rotate", "ca1", keyops_rotate_key_ids=[site.first_id], keyops_audit_accepted=accepted)
    Path(site.leaf["certificate"]).unlink()
    assert [problem.id for problem in site.play("provision").problems] == ["shared-crl-url"]
    site.leaf["issuer"]["authority"]["crl_url"] = "http://pki.example.com/{key_id}.crl"
    site.recertify()
    key_id = compute_key_id(Path(site.root["key"]).read_bytes())
    assert f"/{key_id[:16]}.crl" in openssl("x509", "-text", "-in", site.leaf["certificate"]).decode()


def test_compromise_replaces_and_then_fails_for_lost_records(site):
    stolen = Path(site.leaf["key"]).read_bytes()
    shutil.rmtree(site.first_crl.parent)
    outcome = site.play("compromise", **site.theft)
    assert not outcome.succeeded and f"missing from {site.first_crl.parent}" in outcome.message
    assert Path(site.leaf["key"]).read_bytes() != stolen and site.is_first_leaf_revoked()
    site.succeed("compromise", **site.theft)


def test_an_offline_root_is_needed_for_its_former_keys_crl(site, monkeypatch):
    pass_time(monkeypatch, 1)  # otherwise both keys may sign their CRLs in the same second
    site.leaf["issuer"]["authority"].update(offline=True, crl_days=30)
    site.replace_ca_key()
    due = re.search(r"is needed from (.{10})\S+ its former key's CRL", site.succeed("rotate").screen)
    assert due and due[1] in site.play("status").screen
    site.play("compromise", keyops_compromised_keys=[site.first_id], keyops_reason="stolen")
    assert "former key's CRL" not in site.play("rotate").screen


def test_a_renewal_names_only_the_crl_that_it_has_signed(site, monkeypatch):
    site.replace_ca_key()
    pass_time(monkeypatch, 6)
    site.recertify()
    pass_time(monkeypatch, 5)
    settings = build_issuer(site.root)["authority"]
    assert authority_crls.renew(settings, CrlContext(None, "/", False)) == [str(site.first_crl)]


def test_a_former_key_in_rotation_dir_revokes_and_stays_trusted(site):
    site.root["rotation_dir"] = str(site.fleet.directory / "ca1" / "kept")
    site.leaf["ca_file"] = str(site.fleet.directory / "web1" / "roots.pem")
    trusted = [{"host": "ca1", "certificate": site.root["certificate"]}]
    site.fleet.hosts["web1"]["keyops_trusted_roots"] = trusted
    assert "neither revokes" not in site.succeed("rotate", keyops_rotate_key_ids=[site.first_id]).output
    assert site.first_root.read_text() in Path(site.leaf["ca_file"]).read_text()
    site.revoke(site.first_leaf)
    assert site.is_first_leaf_revoked()


def test_a_former_key_that_an_earlier_release_put_into_rotation_dir_is_reported_until_it_is_moved(site):
    kept = site.fleet.directory / "ca1" / "kept"
    site.root["rotation_dir"] = str(kept)
    site.replace_ca_key()
    shutil.rmtree(kept.parent / "ca-history")

    def move(_problem):
        for path in kept.glob(f"*.{site.first_id[:16]}"):
            path.rename(kept.parent / path.name.removeprefix("ca1_"))

    problem_ends.check("hidden-former-ca-key", lambda added: site.play("rotate", "ca1", **added), "Move its", move)
    site.revoke(site.first_leaf)
    assert site.is_first_leaf_revoked()


def test_a_former_root_with_an_expired_crl_stays_trusted_while_it_is_needed(site, monkeypatch):
    site.replace_ca_key()
    site.leaf["ca_file"] = str(site.fleet.directory / "web1" / "roots.pem")
    site.fleet.hosts["web1"]["keyops_trusted_roots"] = [{"host": "ca1", "certificate": site.root["certificate"]}]
    pass_time(monkeypatch, 31)
    site.succeed("provision")
    assert site.first_root.read_text() in Path(site.leaf["ca_file"]).read_text()


def check_expired_crl(site):
    """The audit can read the CRL, and so fails, only if the CA is on the controller."""
    outcome = site.play("audit")
    (report,) = site.fleet.directory.rglob("audit.json")
    severities = {row["severity"] for row in json.loads(report.read_text())["findings"] if row["id"] == "KL053"}
    is_on_host = "host" in site.leaf["issuer"]["authority"]
    assert severities == {"medium" if is_on_host else "high"}
    assert outcome.succeeded == is_on_host


def test_an_expired_crl_is_more_than_information_only_if_it_is_used(site, monkeypatch):
    del site.leaf["issuer"]["authority"]["crl_url"]
    site.recertify()
    pass_time(monkeypatch, 31)
    site.succeed("audit")
    site.leaf["crl_file"] = str(site.fleet.directory / "crls.pem")
    check_expired_crl(site)


def test_the_audit_reports_an_expiring_crl(site, monkeypatch):
    pass_time(monkeypatch, 29)
    assert "KL054" in site.play("audit").screen
    pass_time(monkeypatch, 2)
    check_expired_crl(site)
    site.succeed("rotate")
    screen = site.play("audit").screen
    assert "KL053" not in screen and "KL054" not in screen

    pass_time(monkeypatch, 31)
    site.recertify()  # an issuance also signs a due CRL
    assert "KL053" not in site.play("audit").screen


def import_key(token, key, *names):
    public_key = key.with_name("public.der")
    public_key.write_bytes(openssl("pkey", "-in", str(key), "-pubout", "-outform", "DER"))
    for path, kind in ((key, "privkey"), (public_key, "pubkey")):
        token.tool("--write-object", str(path), "--type", kind, "--usage-sign", *names)


def test_a_former_key_on_a_token_revokes_until_it_is_removed(tmp_path):
    bench = TokenSite(tmp_path)
    old, new = (authorities.authority(tmp_path / name) for name in ("old", "new"))
    issued = authorities.signed_by_openssl(old, authorities.create_csr(tmp_path, "www"))
    suffix = compute_key_id(old.key.read_bytes())[:16]
    shutil.copy(old.certificate, f"{new.certificate}.{suffix}")
    names = ("--label", f"ca.{suffix}", "--id", "77")
    import_key(bench.token, old.key, *names)
    options = {"key": bench.token.key("ca")["key"], "key_pin": bench.token.pin, "certificate": str(new.certificate)}

    (row,) = bench.succeed("revoked_certificates", certificates=[issued], **options)["results"]
    assert "certificate revoked" in verify_with_openssl(old.certificate, issued, "-crl_check", "-CRLfile", row["crl"])

    bench.token.tool("--delete-object", "--type", "privkey", *names)
    (row,) = bench.succeed("revoked_certificates", certificates=[issued], reason="keyCompromise", **options)["results"]
    assert row["state"] == "unknown" and "is missing" in row["problem"]


@pytest.mark.needs("softhsm2")
def test_a_ca_on_a_token_keeps_its_former_name_and_its_key_with_a_rotation_dir(tmp_path, monkeypatch):
    (tmp_path / "hsm").mkdir()
    token = TokenSite(tmp_path / "hsm").token
    monkeypatch.setenv("SOFTHSM2_CONF", token.store.environment["SOFTHSM2_CONF"])
    # Unlike a key that the collection generates, SoftHSM can relabel an imported one.
    import_key(token, authorities.authority(tmp_path / "imported").key, "--label", "issuing", "--id", "77")
    fleet = NewFleet(tmp_path, "ca1", "web1")
    root = fleet.declare("ca1", "root", "ca", "self_signed")
    options = {"key": token.key("issuing")["key"], "pin": token.pin, "regenerate": "never"}
    options["rotation_dir"] = f"{tmp_path}/ca1/kept"
    issuing = fleet.declare("ca1", "issuing", "ca", build_issuer(root, "ca1", days=900), **options)
    crls = tmp_path / "web1" / "crls.pem"
    leaf = fleet.declare("web1", "www", "tls_client", build_issuer(issuing, "ca1"), crl_file=str(crls))
    variables = {
        "keyops_vault": {"path": f"{tmp_path}/vault/vault.db", "create": True},
        "keyops_trusted_roots": [root["certificate"]],
    }

    def play(playbook, **extra):
        outcome = fleet.play(Run(playbook, extra), **variables)
        assert outcome.succeeded, outcome.message

    play("provision")
    issuing["names"] = ["Corrected"]
    play("provision")
    certificate = x509.load_pem_x509_certificate(Path(issuing["certificate"]).read_bytes())
    first = Path(leaf["certificate"]).read_text()
    play("rotate", keyops_rotate_key_ids=[trusted_cas.read_key_id(certificate)])
    crls.unlink()
    play("rotate")

    assert crls.read_text().count("BEGIN X509 CRL") == 4
    assert "OK" in verify_with_openssl(Path(root["certificate"]), first, "-crl_check_all", "-CRLfile", str(crls))
