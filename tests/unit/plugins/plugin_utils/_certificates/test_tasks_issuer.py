# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The settings of the issuer ``tasks``, and which certificates its tasks may revoke."""

import hashlib
import ssl

import pytest
from issuers.authorities import authority

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import (
    CheckContext,
    IssuerContext,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.tasks_issuer import (
    TasksIssuer,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    issuer_notes,
    key_notes,
    reported_revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="vault")
def _vault(tmp_path):
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault/vault.db")}, False, True) as opened:
        yield opened


def test_the_identity_does_not_depend_on_the_form_or_on_revoke():
    forms = ["/a/ca.yml", {"certify": "/a/ca.yml"}, {"certify": "/a/ca.yml", "revoke": "/a/revoke.yml"}]
    assert {TasksIssuer(settings).identify() for settings in forms} == {"tasks ca.yml"}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"revoke": "/revoke.yml"}, "certify is missing"),
        ({"certify": "/ca.yml", "revok": "/revoke.yml"}, "did you mean revoke"),
        ({"certify": "ca.yml"}, "issuer.tasks.certify: for /a.key: it must be the absolute path"),
        ({"certify": "/ca.yml", "revoke": ["/revoke.yml"]}, "issuer.tasks.revoke: for /a.key: it must be the absolute"),
        (["/ca.yml"], "issuer.tasks: for /a.key: it must be the absolute path"),
    ],
)
def test_invalid_settings_are_refused(settings, message):
    with pytest.raises(OptionError, match=message):
        TasksIssuer(settings).validate("/a.key")


def test_a_missing_revoke_file_is_reported_before_an_incident(tmp_path):
    (tmp_path / "ca.yml").touch()
    issuer = TasksIssuer({"certify": str(tmp_path / "ca.yml"), "revoke": str(tmp_path / "missing.yml")})
    with pytest.raises(OptionError, match=r"issuer\.tasks\.revoke"):
        issuer.check(CheckContext(None, None, str(tmp_path)))


@pytest.mark.parametrize(("check_mode", "state"), [(False, "failed"), (True, "revoked")])
def test_only_its_own_unrevoked_certificates_wait_for_the_tasks(tmp_path, vault, check_mode, state):
    (tmp_path / "revoke.yml").touch()
    issuer = TasksIssuer({"certify": "/ca.yml", "revoke": str(tmp_path / "revoke.yml")})
    texts = [authority(tmp_path / name).certificate.read_text() for name in ("own", "done", "foreign", "unnoted")]
    own, done, foreign, _unnoted = map(ssl.PEM_cert_to_DER_cert, texts)
    issuer_notes.add(vault, {own: "tasks ca.yml", done: "tasks ca.yml", foreign: "tasks other.yml"})
    key_notes.add_revocations(vault, {hashlib.sha256(done).hexdigest(): "issuer"})
    reported_revocations.record(vault, [hashlib.sha256(own).hexdigest()])  # by a task before one that has failed

    result = issuer.revoke(texts, "keyCompromise", IssuerContext(vault, "/", None, check_mode=check_mode))

    assert [row["state"] for row in result["results"]] == [state, "revoked", "unknown", "unknown"]
    assert result.get("waiting") == (None if check_mode else "tasks")
