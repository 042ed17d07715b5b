# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the commands of docs/how-to/people.md in one shell. The station is this machine, and the printer is a file."""

from __future__ import annotations

import os
import re
import sys
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from encrypted_data.mail_device import MailDevice
from manual.page_shell import Shell
from manual.tutorial import read_blocks, read_sections
from plays import story

pytestmark = [pytest.mark.full, pytest.mark.needs("libnss3-tools")]

PAGE = "docs/how-to/people.md"


def adapt(text: str, root: Path) -> str:
    """Return a part of the page for a user without root, whose own group stands for both of the page's."""
    text = text.replace(" /srv/", f" {root}/srv/").replace("sudo ", "")
    return re.sub(r" -g \w+ ", f" -g {os.getegid()} ", text)


def write_inventory(scene: story.Scene) -> None:
    """Write the page's list and variables, and the vault, agents and issuer that it assumes."""
    root = scene.folder
    ca_files = ("-keyout", root / "ca.key", "-out", root / "ca.pem")
    ca_content = ("-subj", "/CN=Example CA", "-days", "3650", "-addext", "keyUsage=critical,keyCertSign,cRLSign")
    story.openssl("req", "-x509", "-newkey", "rsa:3072", "-noenc", *ca_files, *ca_content)
    station = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_strict": True,
        "keyops_state_dir": str(root / "state"),
        "keyops_vault": {"path": str(scene.vault_path)},
        "keyops_recovery_groups": scene.groups(),
        "keyops_issuer": {"authority": {"key": str(root / "ca.key"), "certificate": str(root / "ca.pem")}},
    }
    (root / "inventory.yml").write_text(yaml.safe_dump({"all": {"hosts": {"station": station}}}))

    (staff,) = read_blocks(PAGE, "1. Set up", "text")
    (root / "staff.csv").write_text(staff)
    (variables,) = read_blocks(PAGE, "1. Set up", "yaml")
    (root / "host_vars").mkdir()
    (root / "host_vars/station.yml").write_text(adapt(variables, root))


def hand_over(shell: Shell, root: Path, device: MailDevice) -> int:
    """Take the files, print the pages, import Anna's files on a device, and return the number of sheets."""
    shell.follow(adapt(read_sections(PAGE)["3. Hand over files and pages"], root))
    sheets = (root / "printed").read_text().split("\f")[:-1]
    for sheet in sheets:
        fields = dict(re.findall(r"(?m)^(\w+): +(.+)$", sheet))
        if fields["ID"] == "1001":
            device.import_file(root / "files" / fields["File"], fields["Password"])
    shell.run("rm -r files pages")
    return len(sheets)


def test_old_mail_opens_after_a_lost_device(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path)
    write_inventory(scene)
    sections = read_sections(PAGE)
    resend, new_device, lost_device = read_blocks(PAGE, "4. Replace a file or device", "console")[0].splitlines()
    laptop = MailDevice(tmp_path / "laptop", tmp_path / "ca.pem")
    new_laptop = MailDevice(tmp_path / "new-laptop", tmp_path / "ca.pem")
    mail = tmp_path / "mail.p7m"

    with closing(Shell(tmp_path, {**os.environ, "ANSIBLE_NOCOLOR": "1"})) as shell:
        shell.run("lp() { cat > printed; }")
        shell.follow(adapt(sections["1. Set up"], tmp_path))
        shell.follow(sections["2. Run it every night"])
        assert hand_over(shell, tmp_path, laptop) == 2

        assert "in place of one that never arrived (1): 1002" in shell.run(resend)
        (certificate,) = tmp_path.glob("srv/people/certificates/1001_*encryption*.pem")
        story.openssl("cms", "-encrypt", "-aes256", "-outform", "DER", "-out", mail, certificate, stdin=b"Hello")
        assert laptop.decrypt(mail) == "Hello"

        assert "approve the keys of 1002 for 1002" in shell.run(new_device)
        (request_id,) = re.findall(r"Request ID: +([0-9a-f]{64})", shell.run(lost_device))
        hand_over(shell, tmp_path, new_laptop)
        assert len(new_laptop.list_signers()) == 1
        assert new_laptop.decrypt(mail) is None

        for agent in scene.agents[:2]:
            agent.approve(scene.vault_path, request_id, "1001")
        shell.run(lost_device)
        assert hand_over(shell, tmp_path, new_laptop) == 1
    assert new_laptop.decrypt(mail) == "Hello"
