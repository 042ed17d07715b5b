# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes an age identity file that was rotated once, and a message to each of its identities."""

from __future__ import annotations

import subprocess
from pathlib import Path

from recording import Fleet


def encrypt_to_first_identity(identities: Path, message: Path) -> None:
    """Write a message whose plaintext is the stem of its file name."""
    recipients = subprocess.check_output(["age-keygen", "-y", identities], text=True).split()
    subprocess.run(["age", "-r", recipients[0], "-o", message], input=message.stem, text=True, check=True)


def main() -> None:
    fleet = Fleet("age")
    identities = fleet.directory / "backup1/keys.txt"
    fleet.add_host("backup1", keyops_keys=[{"key": str(identities), "usage": "key_agreement", "format": "age"}])
    fleet.play("provision")
    encrypt_to_first_identity(identities, fleet.directory / "old.age")
    fleet.play("rotate", keyops_rotate_key_ids=fleet.list_archived_keys())
    encrypt_to_first_identity(identities, fleet.directory / "new.age")
    fleet.finish()


if __name__ == "__main__":
    main()
