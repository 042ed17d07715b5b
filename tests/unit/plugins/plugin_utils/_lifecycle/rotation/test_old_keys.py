# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which replaced keys a rotation keeps: SSH keys, and the options old_keys and destroy_unarchived."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_ssh_private_key,
)
from guarded.bench import Bench
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.filter.retired_keys import retired_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import NotArchivedRefused, RotationRefused


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def _add_ssh_key(site: Site, algorithm: str, has_public_file: bool = False, **options: object) -> str:
    item = site.declare("ssh", "authentication", algorithm=algorithm, regenerate="never", **options)
    key = ed25519.Ed25519PrivateKey.generate() if algorithm == "ed25519" else rsa.generate_private_key(65537, 2048)
    path = Path(item["key"])
    path.touch(mode=0o600)
    path.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()))
    if has_public_file:
        Path(f"{path}.pub").write_bytes(key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH))
    return site.generate()


def _list_old_ids(site: Site) -> set[str]:
    return {path.name[-16:] for path in site.key_dir.glob("*.key." + "?" * 16)}


def test_an_rsa_ssh_key_and_its_successors_stay_until_they_are_expendable(site):
    first = _add_ssh_key(site, "rsa-2048", destroy_unarchived=True)
    second = site.rotate(first)
    site.rotate(second)
    assert "set old_keys: expendable" in " ".join(site.end_retention())
    assert _list_old_ids(site) == {first[:16], second[:16]}

    site.keys[0]["old_keys"] = "expendable"
    site.end_retention()
    assert not _list_old_ids(site)


@pytest.mark.parametrize("old_keys", ["auto", "keep", "expendable"])
def test_an_ed25519_ssh_key_is_kept_unless_it_is_expendable(site, old_keys):
    first = _add_ssh_key(site, "ed25519", old_keys=old_keys)
    site.rotate(first)
    assert _list_old_ids(site) == {first[:16]}
    site.end_retention()
    assert _list_old_ids(site) == (set() if old_keys == "expendable" else {first[:16]})


def test_an_ssh_key_keeps_its_format_and_its_public_file(site):
    first = _add_ssh_key(site, "ed25519", has_public_file=True)
    path = Path(site.keys[0]["key"])
    public = Path(f"{path}.pub")
    public.write_bytes(public.read_bytes() + b" alice@example.com\n")
    public.chmod(0o640)

    assert site.rotate(first) != first

    line = (
        load_ssh_private_key(path.read_bytes(), None).public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
    )
    assert public.read_bytes() == line + b" alice@example.com\n"
    assert public.stat().st_mode & 0o777 == 0o640
    assert not site.host.run("private_key", keys=[{"key": str(path), "usage": "authentication"}])["changed"]


def test_an_ssh_key_with_a_certificate_stays_until_that_is_moved_away(site):
    first = _add_ssh_key(site, "ed25519")
    certificate = Path(f"{site.keys[0]['key']}-cert.pub")
    certificate.touch()
    with pytest.raises(RotationRefused, match="lacks an SSH certificate"):
        site.rotate(first)
    assert not _list_old_ids(site)

    certificate.unlink()
    assert site.rotate(first) != first


def test_a_key_stays_while_its_successor_cannot_get_its_attributes(site, monkeypatch):
    def refuse(*_arguments: object) -> None:
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))

    first = _add_ssh_key(site, "ed25519")
    os.setxattr(site.keys[0]["key"], "user.reader", b"app")
    with monkeypatch.context() as patch:
        patch.setattr(os, "setxattr", refuse)
        with pytest.raises(RotationRefused, match=r"cannot get the ACL.*user\.reader"):
            site.rotate(first)
    assert not _list_old_ids(site)

    assert site.rotate(first) != first
    assert os.getxattr(site.keys[0]["key"], "user.reader") == b"app"


def test_a_signing_key_on_a_token_is_kept_on_request(site):
    site.use_token()
    site.declare(usage="signature", old_keys="keep", destroy_unarchived=True)
    key_id = site.generate()
    site.rotate(key_id)
    site.end_retention()
    assert site.has(key_id)


def test_destroy_unarchived_in_the_inventory_does_not_reach_retention(site):
    item = site.declare(archive=False, destroy_unarchived=True)
    key_id = site.generate()
    site.rotate(key_id)
    assert "set old_keys: expendable" in " ".join(site.end_retention())
    assert site.has(key_id)

    item.update(destroy_unarchived=False, old_keys="expendable")
    site.end_retention()
    assert not site.has(key_id)


def test_destroy_unarchived_of_the_module_reaches_retention(site):
    site.declare(archive=False, destroy_unarchived=True)
    key_id = site.generate()
    site.rotate(key_id)
    rows = site.host.run("key_rotation_info", keys=site.keys, keep="0d")["results"]
    site.host.run("private_key", keys=retired_keys(rows, site.keys))
    assert not site.has(key_id)


def test_expendable_old_keys_do_not_include_the_key_in_use(site):
    site.declare(archive=False, old_keys="expendable")
    key_id = site.generate()
    for remove in (site.remove_alone, site.retire):
        with pytest.raises(NotArchivedRefused, match="set destroy_unarchived: true"):
            remove()
    assert site.has(key_id)


@pytest.mark.parametrize("is_waived", [False, True])
def test_a_retirement_leaves_kept_keys_unless_their_loss_is_accepted(site, is_waived):
    first = _add_ssh_key(site, "ed25519", old_keys="keep")
    site.rotate(first)
    options = {"host": "mail1", "reason": "replaced", "found": site.search()}
    options["expendable"] = [site.keys[0]["key"]] if is_waived else []
    bench = Bench(site.directory)

    result = bench.run("host_retirement", options, {"keyops_keys": site.keys})

    removed = [row["old"][0]["key"] for row in result["results"]]
    assert site.keys[0]["key"] in removed
    assert any(first[:16] in path for path in removed) == is_waived
    assert first[:16] in " ".join(result["lines"])
