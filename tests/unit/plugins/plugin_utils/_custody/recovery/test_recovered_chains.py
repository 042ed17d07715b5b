# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The chain of a recovered certificate: where the inventory leads, and which of those certificates are used."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from issuers.authorities import authority, create_csr, signed_by_openssl
from plays import host_side, problem_ends, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.recovery.recovered_chains import ChainFinder
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import chain_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import ca_chains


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


@pytest.mark.parametrize("is_chain_known", [True, False])
def test_a_combined_file_is_recovered_with_its_chain_or_a_warning(tmp_path: Path, is_chain_known: bool) -> None:
    scene = story.create_scene(tmp_path)
    host = scene.machine("mail1")
    key_id = scene.generate(host, usage="key_transport", algorithm="rsa-2048")
    key = host.folder / "mail.key"
    ca = authority(tmp_path / "Issuing", authority(tmp_path / "Root"))
    csr = host_side.openssl("req", "-new", "-key", key, "-subj", "/CN=mail1", "-addext", "keyUsage=keyEncipherment")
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


def test_of_the_vaults_certificates_only_verified_intermediates_are_used(tmp_path: Path) -> None:
    root = authority(tmp_path / "Root")
    policy = authority(tmp_path / "Policy", root)
    ca = authority(tmp_path / "Issuing", policy)
    (tmp_path / "other").mkdir()
    other_policy = authority(tmp_path / "other" / "Policy", root)
    other_ca = authority(tmp_path / "other" / "Issuing", other_policy)
    (leaf,) = read_ders(signed_by_openssl(ca, create_csr(tmp_path, "mail")))
    root_der, policy_der, ca_der, *namesakes = (
        read_ders(files.certificate.read_text())[0] for files in (root, policy, ca, other_policy, other_ca)
    )

    def complete(*stored: bytes) -> list[bytes]:
        return ChainFinder(None, str(tmp_path), [canonical.encode_base64(der) for der in stored]).complete(leaf)

    assert complete(*namesakes, b"damaged", root_der, policy_der, ca_der) == [leaf, ca_der, policy_der]
    assert complete(*namesakes, root_der, ca_der) == [leaf, ca_der]
    assert complete(*namesakes, root_der, policy_der) == [leaf]


@dataclass
class LostKey:
    """An archived key that was deleted with its certificate, and whose recovery is approved."""

    scene: story.Scene
    host: story.Machine
    key_id: str
    request_id: str
    chain: list[bytes]

    def recover(self, **options: object) -> dict:
        return self.scene.recover(self.host, self.request_id, self.key_id, **options)

    def read(self, name: str) -> list[bytes]:
        return read_ders((self.host.folder / name).read_text())


@pytest.fixture
def lost_key(scene: story.Scene, tmp_path: Path, request: pytest.FixtureRequest) -> LostKey:
    """The parameter says which file has the certificate and its chain when the key is archived."""
    source = getattr(request, "param", "nearby")
    host = scene.machine("mail1")
    key = host.folder / "mail.key"
    host_side.openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    root = authority(tmp_path / "Root")
    ca = authority(tmp_path / "Issuing", root)
    csr = host_side.openssl("req", "-new", "-key", key, "-subj", "/CN=mail1", "-addext", "keyUsage=keyAgreement")
    text = signed_by_openssl(ca, csr.decode()) + ca.certificate.read_text() + root.certificate.read_text()
    certificate = (host.folder if source == "nearby" else tmp_path) / "mail.pem"
    certificate.write_text(text)

    if source == "import":
        old = tmp_path / "old"
        old.mkdir()
        files = ("-inkey", key, "-in", certificate, "-out", old / "mail.pfx")
        host_side.openssl("pkcs12", "-export", *files, "-passout", "pass:secret")
        (old / "list.csv").write_text("file,owner,password\nmail.pfx,mail1,secret\n")
        host.run("key_import", path=str(old), list="list.csv", recovery_groups=scene.groups())
    else:
        named = {"certificate": str(certificate)} if source == "certificate" else {}
        scene.archive(host, item={"usage": "key_agreement", **named})
    key_id = canonical.hash_bytes(host_side.openssl("pkey", "-in", key, "-pubout", "-outform", "DER"))
    key.unlink()
    certificate.unlink()

    request_id = scene.ask(host, [key_id])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "mail1")
    return LostKey(scene, host, key_id, request_id, read_ders(text)[:2])


@pytest.mark.parametrize("lost_key", ["nearby", "certificate", "import"], indirect=True)
def test_the_certificate_returns_next_to_its_key_with_the_vaults_chain(lost_key: LostKey) -> None:
    assert not lost_key.recover().get("warnings")
    assert lost_key.read("mail.key.crt") == lost_key.chain

    (lost_key.host.folder / "mail.key.crt").rename(lost_key.host.folder / "renamed.pem")
    assert not lost_key.recover()["changed"]

    assert lost_key.recover(item={"certificate": str(lost_key.host.folder / "named.pem")})["changed"]
    assert lost_key.read("named.pem") == lost_key.chain


def test_the_file_next_to_the_key_replaces_no_other(lost_key: LostKey) -> None:
    taken = [lost_key.host.folder / name for name in ("mail.key.crt", f"mail.key.crt.{lost_key.key_id[:16]}")]
    for path in taken:
        path.write_text("other content")

    def move_away(_problem: object) -> None:
        assert (lost_key.host.folder / "mail.key").exists() and taken[1].read_text() == "other content"
        taken[1].unlink()

    problem_ends.check("certificate-not-restored", problem_ends.call(lost_key.recover), "Correct the file", move_away)
    assert lost_key.read(taken[1].name) == lost_key.chain and taken[0].read_text() == "other content"


def test_a_failure_to_write_that_file_does_not_fail_the_key(lost_key: LostKey, monkeypatch: pytest.MonkeyPatch) -> None:
    write_new = safe_files.write_new

    def fail_for_certificate(files: list[safe_files.NewFile]) -> list[bool]:
        if any(file.path.endswith(".crt") for file in files):
            raise FileError("the disk is full")
        return write_new(files)

    monkeypatch.setattr(safe_files, "write_new", fail_for_certificate)
    (problem,) = problem_ends.call(lost_key.recover)({}).problems
    assert "the disk is full" in problem.text
    assert (lost_key.host.folder / "mail.key").exists()


def test_an_outdated_vault_policy_costs_only_the_chain(lost_key: LostKey, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_arguments: object) -> None:
        raise VaultForbidden("the policy does not let this credential list signing/chain/")

    monkeypatch.setattr(ca_chains, "read", refuse)
    assert "may lack its chain" in " ".join(lost_key.recover()["warnings"])
    assert lost_key.read("mail.key.crt") == lost_key.chain[:1]
