# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run does not pass if a CA's new CRL may lack revocations that the vault knows."""

import shutil
import ssl
from unittest import mock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from issuers.authorities import authority, create_csr
from plays import problem_ends, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError, VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue.entry import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    certificate_standing,
    known_cas,
    unexpired_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.certificate_chains import Leaf
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import EmptyVault, open_vault


class CaHost:
    """A CA, and the machine that runs its modules."""

    def __init__(self, directory, reported):
        self._ca = authority(directory / "ca")
        scene = story.Scene(directory)
        self.vault_options = {"backend": "sqlite", "path": str(scene.vault_path)}
        open_vault(self.vault_options).close()
        self._machine = scene.machine("ca1")
        self._reported = reported
        self.records = self._ca.folder / "ca-records"
        self.csr = create_csr(directory, "www", "keyUsage=critical,digitalSignature")

    def run(self, module, **options):
        self._reported.clear()
        return self._machine.run(module, key=str(self._ca.key), certificate=str(self._ca.certificate), **options)

    def issue(self):
        return self.run("signed_certificates", requests=[self.csr])["results"][0]["issued"]

    def has_crl(self):
        return any(self.records.glob("*/crl.pem"))

    def list_problems(self):
        return {message.id for message in self._reported if entries.BY_ID[message.id].kind is not Kind.ADVICE}


@pytest.fixture(name="ca_host")
def _ca_host(tmp_path, reported):
    return CaHost(tmp_path, reported)


def hide_vault():
    return mock.patch.object(story, "open_vault", return_value=EmptyVault())


def test_a_first_crl_waits_for_the_vault(ca_host):
    with hide_vault():
        assert ca_host.issue() and ca_host.list_problems() == {"crl-without-vault"}
        with pytest.raises((StateError, HostFailed), match="id: crl-without-vault"):
            ca_host.run("revoked_certificates")
    assert not ca_host.has_crl()

    ca_host.run("revoked_certificates")
    assert ca_host.has_crl() and not ca_host.list_problems()


def test_a_missing_vault_stops_no_revocation(ca_host):
    certificate = ca_host.issue()
    with hide_vault():
        (row,) = ca_host.run("revoked_certificates", certificates=[certificate])["results"]
    assert row["state"] == "revoked" and ca_host.list_problems() == {"crl-without-vault"}


def test_a_forgotten_revocation_fails_an_issuance_until_the_records_are_restored(ca_host, tmp_path):
    ca_host.run("revoked_certificates", certificates=[ca_host.issue()])
    ca_host.records.rename(tmp_path / "backup")
    assert ca_host.issue() and ca_host.list_problems() == {"forgotten-revocation"} and not ca_host.has_crl()

    shutil.copytree(tmp_path / "backup", ca_host.records, dirs_exist_ok=True)
    assert ca_host.issue() and not ca_host.list_problems()


def test_new_records_are_a_problem_if_the_vault_cannot_be_asked_for_earlier_ones(ca_host, monkeypatch):
    unavailable = mock.Mock(side_effect=VaultUnavailable("there is no reply"))

    def issue_with_new_records():
        if known_cas.list_crl_times is unavailable:  # a later loss would be a problem of its own
            shutil.rmtree(ca_host.records, ignore_errors=True)
        assert ca_host.issue()

    monkeypatch.setattr(known_cas, "list_crl_times", unavailable)
    issue = problem_ends.call(issue_with_new_records)
    problem_ends.check("uncompared-ca-records", issue, "once the vault is", lambda _problem: monkeypatch.undo())


def test_a_late_revocation_that_the_vault_cannot_note_is_noted_by_its_repetition(ca_host, monkeypatch):
    with hide_vault():
        certificate = ca_host.issue()
        with pytest.raises(StateError, match="No CRL is signed"):
            ca_host.run("revoked_certificates", certificates=[certificate])

    def revoke_again(_problem):
        monkeypatch.undo()
        ca_host.run("revoked_certificates", certificates=[certificate])

    monkeypatch.setattr(unexpired_certificates, "read", mock.Mock(side_effect=VaultUnavailable("there is no reply")))
    publish = problem_ends.call(lambda: ca_host.run("revoked_certificates"))
    problem_ends.check("late-revocations-not-noted", publish, "revoke those certificates again", revoke_again)

    leaf = Leaf(ssl.PEM_cert_to_DER_cert(certificate[: certificate.index(ssl.PEM_FOOTER)] + ssl.PEM_FOOTER))
    with open_vault(ca_host.vault_options) as vault:
        assert certificate_standing.find_directly_revoked(vault, [leaf]) == {leaf}


def test_a_damaged_crl_is_a_problem_while_lost_revocations_are_imported(ca_host, tmp_path):
    certificate = ca_host.issue()
    shutil.copytree(ca_host.records, tmp_path / "backup")
    ca_host.run("revoked_certificates", certificates=[certificate])
    (crl,) = ca_host.records.glob("*/crl.pem")
    encoded = x509.load_pem_x509_crl(crl.read_bytes()).public_bytes(Encoding.DER)
    (ca_host.records.parent / "intact.crl").write_bytes(encoded)
    (ca_host.records.parent / "cut.crl").write_bytes(encoded[:-9])
    shutil.rmtree(ca_host.records)
    shutil.copytree(tmp_path / "backup", ca_host.records)

    ca_host.run("revoked_certificates")

    assert ca_host.list_problems() == {"unread-earlier-crl"}
    assert len(x509.load_pem_x509_crl(crl.read_bytes())) == 1
