# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every module that takes keys, certificates, requests or messages, with these as people save them."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path
from types import ModuleType

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from key_files.saved_text import FORMS
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import (
    agent_certificates,
    requester_certificate,
    signed_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_export as export
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import private_key_info as inspect
from ansible_collections.keyops.lifecycle.plugins.modules import agent_certificates as agent_certificates_module
from ansible_collections.keyops.lifecycle.plugins.modules import key_export as key_export_module
from ansible_collections.keyops.lifecycle.plugins.modules import private_key_info as private_key_info_module
from ansible_collections.keyops.lifecycle.plugins.modules import requester_certificate as requester_certificate_module
from ansible_collections.keyops.lifecycle.plugins.modules import signed_certificates as signed_certificates_module
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PAIRS = {"mail": "keyAgreement", "signer": "digitalSignature", "authority": "keyCertSign"}


@pytest.fixture(scope="module")
def made(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Keys with certificates and requests, and a message, as openssl writes them."""
    folder = tmp_path_factory.mktemp("made")
    for name, usage in PAIRS.items():
        key, certificate = folder / f"{name}.key", folder / f"{name}.pem"
        story.create_key_and_certificate(key, certificate, name, "EC:P-256", usage, days=99)
        extension = ("-addext", f"keyUsage=critical,{usage}")
        host_side.openssl(
            "req", "-new", "-key", key, "-subj", f"/CN={name}", *extension, "-out", folder / f"{name}.csr"
        )
    authority = ("-subj", "/CN=authority", "-days", "9", "-addext", "keyUsage=critical,keyCertSign")
    host_side.openssl(
        "req", "-x509", "-new", "-key", folder / "authority.key", *authority, "-out", folder / "authority.pem"
    )
    message = ("cms", "-encrypt", "-binary", "-aes256", "-outform", "PEM", folder / "mail.pem")
    (folder / "mail.p7m").write_bytes(host_side.openssl(*message, stdin=b"Hello"))
    return folder


class Office:
    """A host whose files were all saved in one form."""

    def __init__(self, scene: story.Scene, made: Path, save: Callable[[bytes], bytes]) -> None:
        self.scene, self.save = scene, save
        self.host = scene.machine("office")
        self.key_id = story.canonical.hash_bytes(
            host_side.openssl("pkey", "-in", made / "mail.key", "-pubout", "-outform", "DER")
        )
        for path in made.iterdir():
            saved = Path(self.path(path.name))
            saved.parent.mkdir(exist_ok=True)  # a folder for each: what lies beside a key is evidence about it
            content = save(path.read_bytes())
            if path.suffix == ".p7m" and not messages.looks_like_pem(content):
                content = path.read_bytes()  # a message with text around it is a mail
            saved.write_bytes(content)
            saved.chmod(0o600)

    def path(self, name: str) -> str:
        return str(self.host.folder / name.partition(".")[0] / name)

    def text(self, name: str) -> str:
        """As Ansible's lookup gives it."""
        return Path(self.path(name)).read_bytes().decode("utf-8", "surrogateescape")

    def run(self, module: ModuleType, flow: ModuleType, **options: object) -> FlowResult:
        validated = ArgumentSpecValidator(module.ARGUMENT_SPEC).validate(options)
        assert not validated.error_messages
        return flow.run(HostTask(validated.validated_parameters, False))


def private_key_info(office: Office) -> None:
    keys = [{"key": office.path("mail.key"), "certificates": [office.path("mail.pem")]}]
    (row,) = office.run(private_key_info_module, inspect, keys=keys).results
    assert row["key_id"] == office.key_id


def archive(office: Office) -> None:
    groups = office.scene.groups()
    for agent in groups[0]["agents"]:
        for name in ("encryption_certificate", "signing_certificate"):
            agent[name] = office.save(agent[name].encode()).decode("utf-8", "surrogateescape")
    item = {"key": office.path("mail.key"), "usage": "key_agreement", "certificates": [office.path("mail.pem")]}
    (row,) = office.host.run("key_archive", keys=[item], key_owner="anna", recovery_groups=groups)["results"]
    assert (row["state"], row["key_id"]) == ("archived", office.key_id)


def recovery(office: Office) -> None:
    """key_archive, recovery_request, recovery_approval and key_recovery."""
    archive(office)
    signer = {"signing_key": office.path("signer.key")}
    for certificate in (office.path("signer.pem"), office.text("signer.pem")):
        asked = {"reason": "a test", "key_owner": "anna", "signing_certificate": certificate, **signer}
        request_id = office.host.run("recovery_request", keys=[{"key_id": office.key_id}], **asked)["request_id"]
    for agent in office.scene.agents[:2]:
        folder = office.host.folder / agent.name
        shutil.copytree(agent.folder, folder)
        for path in folder.glob("*.key"):
            path.write_bytes(office.save(path.read_bytes()))
        story.Agent(agent.name, folder).approve(office.scene.vault_path, request_id, "anna")
    assert office.scene.recover(office.host, request_id, office.key_id, "back.key")["changed"]


def data_recovery(office: Office) -> None:
    open_vault({"path": str(office.scene.vault_path)}, may_create=True).close()
    output = office.host.folder / "hello"
    keys = [{"key": office.path("mail.key"), "certificates": [office.path("mail.pem")]}]
    office.host.run("data_recovery", keys=keys, sources=[{"src": office.path("mail.p7m"), "dest": str(output)}])
    assert output.read_bytes() == b"Hello"


def certificates_signed(office: Office) -> None:
    issuer = {"key": office.path("authority.key"), "certificate": office.path("authority.pem")}
    requests = [office.text("mail.csr")]
    (row,) = office.run(signed_certificates_module, signed_certificates, requests=requests, **issuer).results
    assert "BEGIN CERTIFICATE" in row["issued"]


def certificates_of_an_agent(office: Office) -> None:
    places = {
        "signing_key": office.path("signer.key"),
        "signing_request": office.path("signer.csr"),
        "signing_certificate": office.path("signer.pem"),
        "encryption_request": office.path("mail.csr"),
        "encryption_certificate": str(office.host.folder / "new.pem"),
    }
    office.run(agent_certificates_module, agent_certificates, **places)
    assert (office.host.folder / "new.pem").exists()


def certificate_of_a_requester(office: Office) -> None:
    options = {"key": office.path("signer.key"), "certificate": office.path("signer.pem"), "name": "signer"}
    assert not office.run(requester_certificate_module, requester_certificate, **options).changed


def key_export(office: Office) -> None:
    key = {"key": office.path("mail.key"), "usage": "key_agreement", "certificate": office.path("mail.pem")}
    key["chain"] = [office.path("authority.pem")]
    to = {"certificate": office.text("mail.pem"), "dest": str(office.host.folder / "password")}
    wish = {"dest": str(office.host.folder / "a.p12"), "keys": [key], "password_to": to}
    state = str(office.host.folder / "state")
    (row,) = office.run(key_export_module, export, exports=[wish], state_dir=state).results
    assert row["certificates"] == 2


MODULES = (
    private_key_info,
    recovery,
    data_recovery,
    certificates_signed,
    certificates_of_an_agent,
    certificate_of_a_requester,
    key_export,
)


@pytest.mark.full(except_first=15)
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("use", MODULES)
def test_every_module_takes_every_form(
    scene: story.Scene, made: Path, use: Callable[[Office], None], form: str
) -> None:
    use(Office(scene, made, FORMS[form]))
