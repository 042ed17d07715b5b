# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A nonsigning key is certified when the vault has its archive, and not because the host has a receipt."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import NotArchivedRefused


@pytest.fixture
def host(scene: story.Scene) -> story.Machine:
    """With an archived key and one that signs."""
    machine = scene.machine("mail1")
    machine.run(
        "private_key",
        keys=[
            {"key": str(machine.folder / "mail.key"), "usage": "key_agreement", "algorithm": "ec-p256"},
            {"key": str(machine.folder / "tls.key"), "usage": "authentication", "algorithm": "ec-p256"},
        ],
    )
    scene.archive(machine, "mail.key")
    machine.calls.clear()
    return machine


def request(host: story.Machine, *names: str, **options: object) -> dict:
    items = [{"key": str(host.folder / f"{name}.key"), "path": str(host.folder / f"{name}.csr")} for name in names]
    return host.run("csr", keys=[{**item, "subject": "CN=mail"} for item in items], **options)


def test_the_vault_is_asked_once(host: story.Machine) -> None:
    assert request(host, "mail", "tls")["changed"]
    assert host.calls == ["ask", None]
    assert not request(host, "mail", "tls")["changed"]
    assert host.calls[2:] == ["ask"], "requests that are there are not asked for again"


def test_keys_that_sign_need_no_archive(host: story.Machine) -> None:
    assert request(host, "tls")["changed"] and host.calls == ["ask"]


def test_a_receipt_of_another_vault_is_no_archive(host: story.Machine, tmp_path: Path) -> None:
    other = {"backend": "sqlite", "path": str(tmp_path / "other.db")}
    signer = {"key": str(host.folder / "tls.key"), "usage": "authentication", "algorithm": "ec-p256"}
    host.run("vault_merge", accept_new_vault="the old one is lost", vault=other)
    host.run("private_key", keys=[signer], vault=other)
    predicted = request(host, "mail", vault=other, check_mode=True)
    assert predicted["changed"] and any("mail.key" in text for text in predicted["warnings"])
    with pytest.raises(NotArchivedRefused):
        request(host, "tls", "mail", vault=other)
    assert not list(host.folder.glob("*.csr"))
