# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status reads the dates of a PKI engine's CA and CRL from a real server, and revocations reach that CRL."""

import contextlib
import datetime

import pytest
from cryptography import x509
from issuers.pki_server import start_pki_server
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.option_specs import VAULT
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import validation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import (
    engine_dates,
    observed_certificates,
    pki_revocation,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import certificate_states
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import observed_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server import Server
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_options import (
    read_server_options,
)

pytestmark = pytest.mark.full


def test_an_expired_crl_is_reported_and_other_mounts_are_ignored(tmp_path, monkeypatch, reported):
    with start_pki_server(tmp_path / "pki") as server:
        server.cluster.mount("keyops")
        issued = server.write("pki/issue/web", common_name="www.example.com", key_type="ec", key_bits=256)
        observed = observed_keys.ObservedKey(observed_certificates.read_certificate(issued["certificate"]))
        options, _advice = validation.read(VAULT, {"vault": server.settings["vault"]})
        vault = open_vault(options["vault"], False, False)
        observed_keys.update(vault, "web1", lambda keys: keys.update({"/tls.key": observed}))
        engine_dates.record_mounts(vault, ["pki", "elsewhere", "../sys"])
        assert not reported

        (today,) = certificate_states.read_report(vault, ["web1"]).summary["cas"]
        next_week = times.now() + datetime.timedelta(days=7)
        monkeypatch.setattr(times, "now", lambda: next_week)
        (later,) = certificate_states.read_report(vault, ["web1"]).summary["cas"]
        vault.close()

    root = x509.load_pem_x509_certificate(server.root.read_bytes())
    assert (today["mount"], today["expires"]) == ("pki", times.format_time(root.not_valid_after_utc))
    assert (today["crl_state"], later["crl_state"]) == ("valid", "expired")


def test_a_revocation_is_published_at_once_or_fails_the_run(tmp_path):
    with start_pki_server(tmp_path / "pki") as server:
        server.write("pki/config/crl", auto_rebuild=True)
        pem = server.write("pki/issue/web", common_name="www.example.com", key_type="ec", key_bits=256)["certificate"]
        policy = (
            'path "pki/revoke" {capabilities = ["update"]}\npath "auth/token/lookup-self" {capabilities = ["read"]}'
        )

        def revoke(token):
            options, _advice = validation.read(VAULT, {"vault": {**server.settings["vault"], "token": token}})
            with contextlib.closing(Server(read_server_options(options["vault"], {}))) as client:
                return pki_revocation.revoke(client, "pki", [pem], check_mode=False)

        token = server.cluster.token("released-issuer", policy)

        def rebuild_crl(_problem):
            assert not server.is_revoked(pem)
            server.cluster.root("GET", "pki/crl/rotate")

        run = problem_ends.call(lambda: revoke(token))
        problem_ends.check("engine-crl-not-rebuilt", run, "bao read pki/crl/rotate", rebuild_crl)
        assert server.is_revoked(pem)

        pem = server.write("pki/issue/web", common_name="www.example.com", key_type="ec", key_bits=256)["certificate"]
        assert problem_ends.call(lambda: revoke(server.cluster.root_token))({}).succeeded
        assert server.is_revoked(pem)
