# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes an issuing CA with a former name or key, and the files with which web1 verifies its peers."""

from __future__ import annotations

import shutil
from pathlib import Path

from faults import outside
from write_cas import Hierarchy


def start_with_trust_files(name: str) -> Hierarchy:
    """Give web1 a ``crl_file``, and a ``ca_file`` that loses another root. Copy its certificate to ``first.pem``."""
    fleet = Hierarchy(name)
    (item,) = fleet.hosts["web1"]["keyops_keys"]
    item.update(ca_file=str(fleet.directory / "web1/roots.pem"), crl_file=str(fleet.directory / "web1/crls.pem"))
    root = {"host": "ca1", "certificate": fleet.root["certificate"]}
    fleet.shared["keyops_trusted_roots"] = [root, str(fleet.ca.certificate)]
    fleet.play("provision")
    fleet.shared["keyops_trusted_roots"] = [root]
    fleet.play("provision")
    shutil.copy(item["certificate"], fleet.directory / "first.pem")
    return fleet


def write_former_name() -> None:
    fleet = start_with_trust_files("renamed-ca")
    fleet.hosts["ca2"]["keyops_keys"][0]["names"] = ["corrected"]
    fleet.play("provision")
    fleet.finish()


def write_former_key() -> None:
    """Replace the issuing CA's key. Only a note leads to the former one, which is in a ``rotation_dir``."""
    fleet = start_with_trust_files("rekeyed-ca")
    rotation_dir = fleet.directory / "ca2/rotation"
    rotation_dir.mkdir(mode=0o700)
    fleet.hosts["ca2"]["keyops_keys"][0]["rotation_dir"] = str(rotation_dir)
    fleet.play("rotate", keyops_rotate_key_ids=[outside.key_id(Path(fleet.issuing["key"]))])
    fleet.finish()


def main() -> None:
    write_former_name()
    write_former_key()


if __name__ == "__main__":
    main()
