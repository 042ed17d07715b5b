# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovered disk key, typed at systemd's prompt, lets an emulated machine boot (``make systemd SCENARIO=unlock``).

The playbooks run outside the machine, on the image of its second disk. The machine has no network and no Ansible run.
"""

from __future__ import annotations

import re
import secrets
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO

import pytest
from luks import luks_images
from plays import story
from plays.local_play import CHECKOUT, Controller

BUILD = CHECKOUT / ".build/systemd"
TREE = BUILD / "tree"
LOG = BUILD / "unlock.log"
#: systemd asks for a recovery key, and not for a passphrase, only if a token of the volume declares one.
PROMPT = "Please enter recovery key for disk"
CONFIGURATION = {
    "etc/crypttab": "data /dev/vdb none luks\n",
    "etc/fstab": "/dev/vda / ext4 defaults 0 0\n/dev/mapper/data /srv ext4 defaults 0 0\n",
    "etc/systemd/system/report.service": """
[Unit]
After=multi-user.target
SuccessAction=poweroff-force
FailureAction=poweroff-force

[Service]
Type=oneshot
ExecStart=/bin/sh -c '(findmnt --raw --output SOURCE,TARGET,FSTYPE /srv; cat /srv/ledger.txt) >/dev/ttyS0'
""",
}
KERNEL_OPTIONS = (
    "root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off systemd.default_device_timeout_sec=infinity "
    "systemd.wants=report.service systemd.mask=serial-getty@ttyS0.service systemd.mask=nginx.service"
)


@dataclass
class Console:
    """The machine's serial console."""

    keyboard: IO[bytes]
    screen: IO[bytes]
    log: IO[bytes]

    def wait_for(self, text: str) -> None:
        """Read the output up to the next occurrence of the text; fail if the machine stops first."""
        output = bytearray()
        while not output.endswith(text.encode()):
            byte = self.screen.read(1)
            assert byte, f"the machine stopped without printing {text!r}; see {LOG}"
            self.log.write(byte)
            output += byte
            assert not output.endswith(b"emergency mode"), f"the boot has failed; see {LOG}"

    def answer_prompt(self, text: str) -> None:
        """Wait for systemd's prompt, type the text, and press Enter."""
        self.wait_for(PROMPT)
        self.keyboard.write(f"{text}\r".encode())


@pytest.mark.needs("root", "debootstrap", "qemu-system-x86", "e2fsprogs", "cryptsetup-bin")
def test_a_recovered_key_unlocks_the_volume_during_boot(tmp_path: Path) -> None:
    volume = tmp_path / "volume.img"
    passphrase = secrets.token_hex(16)
    content = secrets.token_hex(16)
    luks_images.create_with_file(volume, passphrase, "ledger.txt", f"{content}\n")
    scene = story.create_scene(tmp_path)
    _provision(scene, volume, passphrase)
    luks_images.cryptsetup("luksRemoveKey", "--key-file=-", volume, stdin=passphrase)

    disk_key = _recover(scene)
    assert re.fullmatch(r"([a-z]{8}-){7}[a-z]{8}", disk_key)

    with _build_system_disk() as system, _boot(system, volume) as console:
        console.answer_prompt(passphrase)  # it is refused, so systemd asks again
        console.answer_prompt(disk_key)
        console.wait_for("/dev/mapper/data /srv ext4")
        console.wait_for(content)


def _provision(scene: story.Scene, volume: Path, passphrase: str) -> None:
    """Enrol a disk key, as the host web."""
    host = scene.machine("web")
    variables = {
        "keyops_disks": [{"device": str(volume), "passphrase": passphrase}],
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": str(host.folder / "state"),
    }
    Controller(scene.folder).playbook(host, "provision", variables)


def _recover(scene: story.Scene) -> str:
    """Recover web's disk key to another host with two of the three agents, and return its text."""
    controller = Controller(scene.folder)
    host = scene.machine("rescue")
    destination = host.folder / "disk.key"
    state = {"keyops_state_dir": str(host.folder / "state")}
    request = {
        "keyops_reason": "web does not boot",
        "keyops_request_disk": "web",
        "keyops_request_destination": str(destination),
    }
    output = controller.playbook(host, "request", state | request)
    request_id = re.findall(r"Request ID: +([0-9a-f]{64})", output)[0]

    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "web")
    controller.playbook(host, "recover", {**state, "keyops_request_id": request_id})
    return destination.read_text()


@contextmanager
def _build_system_disk() -> Iterator[Path]:
    """Build a temporary image of a system that needs the volume in order to boot."""
    subprocess.run([CHECKOUT / "tests/systemd/build-tree"], check=True)
    with tempfile.TemporaryDirectory(dir=BUILD) as directory:
        root = Path(directory, "root")
        image = Path(directory, "system.img")
        subprocess.run(["cp", "--archive", "--link", TREE, root], check=True)
        for name, text in CONFIGURATION.items():
            (root / name).unlink(missing_ok=True)  # it is a hard link into the shared tree
            (root / name).write_text(text)
        subprocess.run(["mkfs.ext4", "-q", "-d", root, image, "2G"], check=True)
        yield image


@contextmanager
def _boot(*disks: Path) -> Iterator[Console]:
    """Run the machine until the block ends, but for at most 20 minutes."""
    (kernel,) = TREE.glob("boot/vmlinuz-*")
    (initrd,) = TREE.glob("boot/initrd.img-*")
    command = ["timeout", "--foreground", "--kill-after=30", "20m"]
    command += ["qemu-system-x86_64", "-accel", "tcg", "-cpu", "qemu64", "-m", "1024", "-no-reboot"]
    command += ["-nic", "none", "-display", "none", "-monitor", "none", "-serial", "stdio"]
    command += ["-kernel", str(kernel), "-initrd", str(initrd), "-append", KERNEL_OPTIONS]
    for disk in disks:
        command += ["-drive", f"file={disk},format=raw,if=virtio,cache=unsafe"]

    with (
        LOG.open("wb", buffering=0) as log,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as emulator,
    ):
        try:
            assert emulator.stdin and emulator.stdout
            yield Console(emulator.stdin, emulator.stdout, log)
        finally:
            emulator.terminate()
