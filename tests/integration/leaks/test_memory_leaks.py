# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A YubiHSM is replaced, through Yubico's library and verbose runs of ansible-playbook; then the leak hunt follows."""

from __future__ import annotations

import contextlib
import time
from pathlib import Path

import pytest
from agents import command
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import padding
from cryptography.hazmat.primitives.serialization import load_der_private_key
from faults import killing
from hsm import devices
from leak_hunt import key_numbers
from leak_hunt.hunter import Haystack, files_below, search
from plays import local_play, story

pytestmark = pytest.mark.full


class WatchedSite:
    """A host with the keys ``mail`` and ``notes``. ``samples`` has its processes and short-lived files."""

    def __init__(self, directory: Path, device: devices.DeviceHost) -> None:
        self.directory = directory
        self.samples: set[bytes] = set()
        self.scene = story.create_scene(directory)
        self.host = self.scene.machine("mail1")
        (directory / "temporary").mkdir()
        paths = {"ANSIBLE_LOG_PATH": "ansible.log", "TMPDIR": "temporary", "ANSIBLE_REMOTE_TMP": "temporary"}
        environment = {name: str(directory / path) for name, path in paths.items()}
        environment |= device.store.environment | local_play.OWN_PYTHON | {"ANSIBLE_VERBOSITY": "4"}
        self._controller = local_play.Controller(directory, environment=environment)
        request = {"path": str(self.host.folder / "mail.csr"), "subject": "CN=mail"}
        self._variables = {
            "keyops_state_dir": str(self.host.folder / "state"),
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_reason": "the HSM broke",
            "keyops_keys": [
                device.key("mail", usage="key_transport", algorithm="rsa-2048", request=request, through_memory=True),
                device.key("notes", through_memory=True),
            ],
        }

    def play(self, playbook: str, **variables: object) -> str:
        play = self._controller.start_playbook(self.host, playbook, self._variables | variables)
        while play.process.poll() is None:
            paths = list(self.host.folder.glob("state/presealed/*"))
            for pid in killing.find_processes_with(play.mark):
                paths += [Path(f"/proc/{pid}/cmdline"), Path(f"/proc/{pid}/environ")]
            for path in paths:
                with contextlib.suppress(OSError):  # it is already gone
                    self.samples.add(path.read_bytes())
            time.sleep(0.1)
        return play.finish()


def test_new_device_decrypts_an_old_message_and_no_key_leaks(tmp_path):
    with devices.yubihsm(tmp_path) as device:
        site = WatchedSite(tmp_path, device)
        site.play("provision")
        csr = x509.load_pem_x509_csr((site.host.folder / "mail.csr").read_bytes())
        message = tmp_path / "message"
        message.write_bytes(csr.public_key().encrypt(b"meet at noon", padding.PKCS1v15()))
        old_ids = {key.label: key.key_id for key in device.list_objects("key")}

        device.replace_device()
        site.play("request")
        (pending,) = site.host.folder.glob("state/requests/*.json")
        for agent in site.scene.agents[:2]:
            command.approve(agent.folder, site.scene.vault_path, pending.stem)
        site.play("recover")

        decrypted = device.tool("--decrypt", "-m", "RSA-PKCS", "--id", old_ids["mail"][:40], "-i", str(message))
        assert decrypted.stdout == "meet at noon", decrypted.stderr
        keys = device.list_objects("key")
        assert {key.label: key.key_id for key in keys if not key.is_exportable} == old_ids

    secrets = []
    for key in keys:
        (tmp_path / f"planted-{key.label}").write_text(key.content)
        secrets += key_numbers.secrets_of(key.label, load_der_private_key(bytes.fromhex(key.content), None))
    samples = b"\n".join(site.samples)
    assert b"keyops-presealed/1" in samples and b"ansible-playbook" in samples
    work = tmp_path / "search"
    work.mkdir()
    hits = search([Haystack("samples", samples), *files_below(tmp_path, "files", without=work)], secrets, work)
    assert {Path(hit.place).name for hit in hits} == {"planted-mail", "planted-notes"}
