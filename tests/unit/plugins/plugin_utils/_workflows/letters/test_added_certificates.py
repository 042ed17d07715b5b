# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A new certificate adds a revision with the same sealed key and shares. Changes of agents cover both."""

from __future__ import annotations

import shutil

import pytest
from issuers.authorities import authority, signed_by_openssl
from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def certify(firm, host):
    """Have a certificate issued for the host's key, and archive again."""
    ca = authority(host.folder.with_name(f"ca-{len(list(firm.directory.iterdir()))}"))
    request = host_side.openssl(
        *("req", "-new", "-key", host.folder / "mail.key", "-subj", "/CN=mail", "-addext", "keyUsage=keyAgreement")
    )
    (host.folder / "mail.pem").write_text(signed_by_openssl(ca, request.decode()))
    return firm.scene.archive(host, key_owner="owner", recovery_groups=firm.groups())["results"][0]


def count_sealed(firm):
    with open_vault({"path": str(firm.path)}, True) as vault:
        return len(vault.read(vault.list("sealed/")))


def test_the_key_is_not_sealed_again(firm):
    host = firm.scene.machine("mail1")
    row = certify(firm, host)
    assert (row["changed"], row["record"], host.calls, count_sealed(firm)) == (True, 2, ["facts"], 2)
    assert not firm.scene.archive(host, key_owner="owner", recovery_groups=firm.groups())["changed"]
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_another_host_must_prove_possession_first(firm):
    shutil.copytree(firm.directory / "mail1", firm.directory / "clone")
    host = firm.scene.machine("clone")
    certify(firm, host)
    assert host.calls == ["facts", "seal", "receipt"] and count_sealed(firm) == 3


@pytest.mark.parametrize("change", ["handover", "repair", "resharing"])
def test_former_agents_lose_both_revisions(firm, post, change):
    certify(firm, firm.scene.machine("mail1"))
    firm.replace("office", "anna", "dora")
    if change == "repair":
        firm.lost.add("anna")
        post.extra = {"lost": ["anna"], "successors": {"anna": "dora"}}
    if change == "resharing":
        firm.members["office"].append("emil")
    post.converge()
    assert certify(firm, firm.scene.machine("mail1"))["changed"] and count_sealed(firm) == 2
    assert firm.recover(firm.path, "mail1", ["dora", "ben"]) and not firm.recover(firm.path, "mail1", ["anna", "ben"])
    status = firm.read_status()["status"]
    assert not (status["former_agents"] or status["problems"])


def test_a_destruction_takes_both_revisions(firm, post):
    certify(firm, firm.scene.machine("mail1"))
    post.codes["the requester"] = decision_id = firm.ask_decision("destroy", firm.key_ids["mail1"])
    post.converge()
    assert firm.controller.run("key_destruction", decision_id=decision_id)["changed"]
    assert count_sealed(firm) == 1 and not firm.recover(firm.path, "mail1", ["anna", "ben"])
