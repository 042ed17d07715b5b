# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A role's key whose secret the playbooks cannot read fails alone. test_role_secrets.py has the rules."""

import re

import pytest
from faults.outside import key_id
from issuers import authorities
from plays import story
from plays.local_play import CHECKOUT
from plays.project import Project

_HOST = ("-e", "keyops_host=web1", "-e", "keyops_reason=lost")


@pytest.mark.full
def test_only_the_keys_with_relative_lookups_fail_in_rotate_and_recover(tmp_path):
    project = Project(tmp_path)
    ca = authorities.authority(tmp_path / "ca", days=900)
    agents = [story.make_agent(tmp_path, name, "EC:P-256") for name in ("anna", "ben")]
    vault = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    project.variables.update(
        keyops_issuer={"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}},
        keyops_vault=vault,
        keyops_recovery_groups=[{"name": "office", "threshold": 2, "agents": [agent.option() for agent in agents]}],
        keyops_keys__shop={"role": "shop"},
    )
    (tmp_path / "stored").write_text("a-passphrase-0123456789")
    invented, stored, plain, tls = (project.keys / f"{name}.key" for name in ("invented", "stored", "plain", "tls"))
    items = [
        {"key": str(invented), "usage": "key_agreement", "passphrase": "{{ lookup('password', 'credentials/shop') }}"},
        {"key": str(stored), "usage": "key_agreement", "passphrase": "{{ lookup('file', 'stored') }}"},
        {"key": str(plain), "usage": "key_agreement"},
        {"key": str(tls), "purpose": "tls_server", "names": ["shop.example.com"]},
    ]
    project.add_role("shop", items)
    text = project.play("shop").require_success()
    assert "the lookup password" in text
    assert "the lookup file" in text

    former_id = key_id(tls)
    text = project.run("rotate", "-e", f"keyops_rotate_key_ids={former_id}").require_failure()
    assert key_id(tls) != former_id
    assert "which is in the installed collection" in text
    assert "does not find stored" in text

    for file in (invented, stored, plain):
        file.unlink()
    (request_id,) = set(re.findall(r"Request ID: ([0-9a-f]{64})", project.run("request", *_HOST).require_success()))
    for agent in agents:
        agent.approve(tmp_path / "vault/vault.db", request_id, "web1")
    assert "2 of 3 keys were not recovered" in project.run("recover", *_HOST).require_failure()
    assert [file.exists() for file in (invented, stored, plain)] == [False, False, True]
    assert not (CHECKOUT / "playbooks/credentials").exists()

    project.write("roles/shop/vars/main.yml", {"shop_keyops_keys": [_with_absolute_lookup(item) for item in items]})
    project.run("recover", *_HOST).require_success()
    assert "will not" not in project.play("shop").require_success()
    assert "ENCRYPTED" in invented.read_text()


def _with_absolute_lookup(item):
    return {
        name: value.replace("', '", "', inventory_dir ~ '/../") if name == "passphrase" else value
        for name, value in item.items()
    }
