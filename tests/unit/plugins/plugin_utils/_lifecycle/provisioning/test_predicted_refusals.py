# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No key is generated that archiving would refuse for a reason that does not depend on the key."""

from __future__ import annotations

from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import bans
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

NEVER = {"usages": {"key_agreement": {"archive": "never"}}}
THREE_APPROVALS = {"usages": {"key_agreement": {"minimum_threshold": 3}}}
#: The error, the key's name, the options of its item, and those of the task.
REFUSALS = {
    "groups against the policy": (errors.PolicyRefused, "data.key", {}, {"policy": THREE_APPROVALS}),
    "archive against the policy": (errors.PolicyRefused, "data.key", {}, {"policy": NEVER}),
    "SSH directory": (errors.SshUseRefused, ".ssh/data.key", {}, {}),
    "another key's certificate": (errors.ForeignCertificateRefused, "data.key", {"certificates": ["other.pem"]}, {}),
    "missing certificate": (errors.FileError, "data.key", {"certificates": ["missing.pem"]}, {}),
}


@pytest.mark.parametrize("check_mode", [False, True])
@pytest.mark.parametrize("name", REFUSALS)
def test_a_key_that_would_be_refused_is_not_generated(scene, name, check_mode):
    error_class, file_name, options, settings = REFUSALS[name]
    host = scene.machine("app1")
    (host.folder / "other.pem").write_text(scene.agents[0].option()["signing_certificate"])
    certificates = [str(host.folder / path) for path in options.get("certificates", ())]
    refused = {"key": str(host.folder / file_name), "usage": "key_agreement", "certificates": certificates}
    signer = {"key": str(host.folder / "signer.key"), "usage": "signature", "algorithm": "ec-p256"}

    with pytest.raises(error_class, match=r"data\.key was not generated"):
        host.run("provision", check_mode=check_mode, keys=[refused, signer], recovery_groups=scene.groups(), **settings)

    assert not Path(refused["key"]).exists()
    assert Path(signer["key"]).exists() != check_mode


def test_a_key_whose_refusal_is_skipped_is_generated(scene):
    host = scene.machine("app1")
    item = {"key": str(host.folder / "data.key"), "usage": "key_agreement"}

    host.run("provision", keys=[item], recovery_groups=scene.groups(), policy=NEVER, on_refusal="skip")

    assert Path(item["key"]).exists()


def test_a_deleted_banned_key_is_not_replaced_by_one_that_would_be_refused(scene):
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    with open_vault({"path": str(scene.vault_path)}, False, True) as vault:
        bans.add(vault, {key_id: ""}, "stolen")
    path = host.folder / "mail.key"
    path.unlink()
    item = {"key": str(path), "usage": "key_agreement"}

    with pytest.raises(errors.PolicyRefused, match=r"mail\.key was not generated"):
        host.run("provision", keys=[item], recovery_groups=scene.groups(), policy=THREE_APPROVALS)

    assert not path.exists()
