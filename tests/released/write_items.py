# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes what the vault notes about items and their files, for the runs that have neither any more."""

from __future__ import annotations

import shutil
from pathlib import Path

from faults import outside
from plays import host_side, story
from recording import Fleet

PASSWORD = "public password of the keystore"


def write_file_forms() -> None:
    """Archive an application's SEC1 key in DER, and its keystore, whose alias differs from the file's name."""
    fleet = Fleet("file-forms")
    directory = fleet.add_host("app1").folder
    key, certificate = fleet.directory / "source.key", fleet.directory / "source.pem"
    story.create_key_and_certificate(key, certificate, "app", "EC:P-256", "keyAgreement")
    options = ["-name", "orders", "-passout", f"pass:{PASSWORD}", "-out", directory / "app.p12"]
    host_side.openssl("pkcs12", "-export", "-inkey", key, "-in", certificate, *options)
    host_side.openssl(
        "ecparam", "-genkey", "-name", "prime256v1", "-noout", "-outform", "DER", "-out", directory / "app.der"
    )
    for path in directory.glob("app.*"):
        path.chmod(0o600)

    item = {"key": str(directory), "usage": "key_agreement"}
    fleet.hosts["app1"]["keyops_keys"] = [
        {**item, "match": "app.der", "accept_declared_usage": True},
        {**item, "match": "app.p12", "format": "pkcs12", "passphrase": PASSWORD},
    ]
    fleet.play("apply")
    fleet.finish(password=PASSWORD)


def write_deleted_items() -> None:
    """Delete the items of two keys. Only that of web1 had ``state: unmanaged`` first."""
    fleet = Fleet("deleted-items")
    items = {name: fleet.add_key(fleet.add_host(name), "www", "authentication") for name in ("web1", "web2")}
    fleet.play("apply")
    fleet.hosts["web1"]["keyops_keys"] = [{"key": items["web1"]["key"], "state": "unmanaged"}]
    fleet.play("apply")
    for name in items:
        fleet.hosts[name]["keyops_keys"] = []
    fleet.finish()


def write_vanished_key() -> None:
    """Replace a lost key, whose certificate stays valid. Copy that certificate to ``first.pem``."""
    fleet = Fleet("vanished-key")
    item = fleet.add_key(fleet.add_host("web1"), "www", "authentication", lost="replace", verify=False)
    fleet.play("apply")
    key_id = outside.key_id(Path(item["key"]))
    shutil.copy(item["certificate"], fleet.directory / "first.pem")
    Path(item["key"]).unlink()
    fleet.play("apply")
    fleet.finish(key_id=key_id)


def main() -> None:
    write_file_forms()
    write_deleted_items()
    write_vanished_key()


if __name__ == "__main__":
    main()
