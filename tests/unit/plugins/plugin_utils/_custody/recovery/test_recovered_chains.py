# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The chain of a recovered certificate: where the inventory leads, and which of those certificates are used."""

from __future__ import annotations

from pathlib import Path

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from issuers.authorities import authority, create_csr, signed_by_openssl
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.recovery.recovered_chains import ChainFinder
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import chain_files


def read_ders(text: str) -> list[bytes]:
    return list(pem.read_contents(text.encode(), pem.CERTIFICATE))


def test_only_the_issuers_own_chain_is_used_and_without_its_root(tmp_path: Path) -> None:
    root = authority(tmp_path / "Root")
    ca = authority(tmp_path / "Issuing", root)
    (tmp_path / "other").mkdir()
    namesake = authority(tmp_path / "other" / "Issuing", root)
    (leaf,) = read_ders(signed_by_openssl(ca, create_csr(tmp_path, "mail")))
    text = ca.certificate.read_text()
    expected = [leaf, read_ders(text)[0]]
    useless = [str(tmp_path / "missing.pem"), str(tmp_path / "mail.key"), str(namesake.certificate)]

    def complete(texts: list[str], paths: list[str]) -> list[bytes]:
        return ChainFinder({"texts": texts, "paths": paths}, str(tmp_path)).complete(leaf)

    assert complete([], useless) == [leaf]
    assert complete([text], useless) == expected
    assert complete([], [*useless, str(ca.certificate)]) == expected
    (tmp_path / "certificates").mkdir()
    (tmp_path / "certificates" / "backup.pem").write_text(text)
    assert complete([], []) == expected


def test_a_certificate_gets_a_warning_unless_its_issuer_is_known(tmp_path: Path, reported: list) -> None:
    root = authority(tmp_path / "Root")
    ca = authority(tmp_path / "Issuing", root)
    csr = create_csr(tmp_path, "mail")

    def explain(certificate: str, sources: list[Path]) -> str | None:
        finder = ChainFinder({"texts": [], "paths": [str(path) for path in sources]}, str(tmp_path))
        finder.report_missing_chain(read_ders(certificate)[0], "/mail.pem")
        return reported.pop().cause if reported else None

    warning = explain(signed_by_openssl(ca, csr), [root.certificate])
    assert warning.startswith("/mail.pem: the certificate is restored without a chain")
    assert "CN=Issuing" in warning
    assert explain(signed_by_openssl(ca, csr), [ca.certificate]) is None
    assert explain(signed_by_openssl(root, csr), [root.certificate]) is None
    assert explain(root.certificate.read_text(), []) is None


@pytest.mark.parametrize(
    ("location", "on_controller", "on_host"),
    [({}, ["/ca.pem"], []), ({"host": "mail1"}, [], ["/ca.pem"]), ({"host": "ca1"}, [], [])],
)
def test_the_inventory_names_the_sources(location: dict, on_controller: list[str], on_host: list[str]) -> None:
    variables = {
        "keyops_issuer": {"authority": {"certificate": "/ca.pem", **location}},
        "__keyops_keys": [
            {"key": "/a.key", "request": {"path": "/a.csr"}},
            {"key": "/b.key", "certificate": "/b.crt", "chain": "/b.chain", "issuer": False},
        ],
    }
    files = chain_files.find(Templar(DataLoader()), variables, "mail1")
    assert files == chain_files.ChainFiles(on_controller, [*on_host, "/a.pem", "/b.chain", "/b.crt"])


@pytest.mark.system
@pytest.mark.parametrize("is_chain_known", [True, False])
def test_a_combined_file_is_recovered_with_its_chain_or_a_warning(tmp_path: Path, is_chain_known: bool) -> None:
    scene = story.create_scene(tmp_path)
    host = scene.machine("mail1")
    key_id = scene.generate(host, usage="key_transport", algorithm="rsa-2048")
    key = host.folder / "mail.key"
    ca = authority(tmp_path / "Issuing", authority(tmp_path / "Root"))
    csr = story.openssl("req", "-new", "-key", key, "-subj", "/CN=mail1", "-addext", "keyUsage=keyEncipherment")
    issued = signed_by_openssl(ca, csr.decode())
    (host.folder / "mail.pem").write_text(issued)
    scene.archive(host)

    key.unlink()
    backups = host.folder / "state" / "certificates"
    backups.mkdir(exist_ok=True)
    chain = ca.certificate.read_text() if is_chain_known else ""
    (backups / "backup.pem").write_text(chain)
    request_id = scene.ask(host, [key_id])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "mail1")
    result = scene.recover(host, request_id, key_id, item={"certificate": str(key)})
    assert read_ders(key.read_text()) == read_ders(issued + chain)[:2]
    has_warning = f"{key}: the certificate is restored without a chain" in " ".join(result.get("warnings", []))
    assert has_warning is not is_chain_known
