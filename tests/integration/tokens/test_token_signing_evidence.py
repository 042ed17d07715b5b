# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The vault remembers a key on a token that was refused because it signs."""

from __future__ import annotations

from hsm.token_scene import Host
from key_files import old_archive
from plays import story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def test_only_a_token_key_with_an_explicit_signing_usage_is_remembered(tmp_path):
    scene = story.Scene(tmp_path)
    scene.agents = [story.make_agent(tmp_path, name, "EC:P-256", wrapping="RSA:3072") for name in ("anna", "ben")]
    host = Host(scene, "hsm1", ("ops",))
    signs = {"algorithm": "ec-p256", "usage": "signature", "label": "signs", "extractable": False}
    stays = {"algorithm": "ec-p256", "usage": "key_agreement", "label": "stays", "extractable": False}
    signing_id, staying_id = map(story.canonical.hash_bytes, host.make(signs, stays))

    # softhsm2-util allows every operation, which does not show that the key signs.
    imported = old_archive.generate_key()
    file = tmp_path / "imported.key"
    file.write_bytes(imported.pem)
    named = ["--token", "ops", "--label", "imported", "--id", "07", "--pin", host.pin]
    assert host.store.run(["softhsm2-util", "--import", str(file), *named]).returncode == 0

    keys = [host.key(label) for label in ("signs", "stays", "imported")]
    result = host.machine.run("key_archive", keys=keys, key_owner="hsm1", recovery_groups=scene.groups())
    assert [row["state"] for row in result["results"]] == ["refused"] * 3
    with open_vault({"path": str(scene.vault_path)}, True) as vault:
        key_ids = [signing_id, staying_id, imported.key_id]
        assert signing_register.find_registered(vault, key_ids) == {signing_id}
        assert set(signing_register.find_proven(vault, key_ids)) == {signing_id}
