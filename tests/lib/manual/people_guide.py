# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Follow docs/how-to/people.md as a reader would. The station is this machine, and the printer is a file."""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from pathlib import Path

from encrypted_data.mail_device import MailDevice
from plays import host_side

from manual.page_shell import Shell
from manual.tutorial import read_blocks, read_sections

PAGE = "docs/how-to/people.md"


def adapt(text: str, root: Path) -> str:
    """Return a part of the page for a user without root, whose own group stands for both of the page's."""
    text = text.replace(" /srv/", f" {root}/srv/").replace("sudo ", "")
    return re.sub(r" -g \w+ ", f" -g {os.getegid()} ", text)


def write_files(root: Path) -> None:
    """Write the page's list of people and the station's variables."""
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


def follow(shell: Shell, root: Path, ca_file: Path, approve: Callable[[str], None]) -> None:
    """Run all commands in ``root``, and require that old mail opens on a new device.

    Args:
        root: The shell's directory, whose ``inventory.yml`` has the host ``station``.
        approve: Has a quorum approve the recovery request with this ID.
    """
    write_files(root)
    sections = read_sections(PAGE)
    resend, new_device, lost_device = read_blocks(PAGE, "4. Replace a file or device", "console")[0].splitlines()
    laptop = MailDevice(root / "laptop", ca_file)
    new_laptop = MailDevice(root / "new-laptop", ca_file)
    mail = root / "mail.p7m"

    shell.run("lp() { cat > printed; }")
    shell.follow(adapt(sections["1. Set up"], root))
    shell.follow(sections["2. Run it every night"])
    assert hand_over(shell, root, laptop) == 2

    assert "in place of one that never arrived (1): 1002" in shell.run(resend)
    (certificate,) = root.glob("srv/people/certificates/1001_*encryption*.pem")
    host_side.openssl("cms", "-encrypt", "-aes256", "-outform", "DER", "-out", mail, certificate, stdin=b"Hello")
    assert laptop.decrypt(mail) == "Hello"

    assert "tell the agents the key owner 1002" in shell.run(new_device)
    (request_id,) = re.findall(r"Request ID: +([0-9a-f]{64})", shell.run(lost_device))
    hand_over(shell, root, new_laptop)
    assert len(new_laptop.list_signers()) == 1
    assert new_laptop.decrypt(mail) is None

    approve(request_id)
    shell.run(lost_device)
    assert hand_over(shell, root, new_laptop) == 1
    assert new_laptop.decrypt(mail) == "Hello"
