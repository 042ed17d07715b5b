# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An option that names an output file does not overwrite a private key."""

from __future__ import annotations

from pathlib import Path

import pytest
from issuers import authorities
from rotation import removal_site
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError


def _write_csr(site: Site, path: str) -> None:
    site.host.run("csr", keys=[{"key": site.keys[0]["key"], "path": path, "subject": "CN=tls"}])


def _install_certificate(site: Site, path: str) -> None:
    csr = site.key_dir / "tls.csr"
    _write_csr(site, str(csr))
    issued = authorities.signed_by_openssl(site.ca, csr.read_text())
    item = {"key": site.keys[0]["key"], "path": str(csr), "subject": "CN=tls", "issued": issued}
    site.host.run("key_certificate", keys=[{**item, "certificate": path}])


def _copy_certificate(site: Site, path: str) -> None:
    certificate = site.key_dir / "tls.pem"
    site.certify(site.keys[0]["key"], certificate, "digitalSignature")
    site.host.run("key_services", keys=[{"key": site.keys[0]["key"], "certificate": str(certificate), "leaf": path}])


def _export_with_force(site: Site, path: str) -> None:
    key = str(site.key_dir / "exported.key")
    site.host.run("private_key", keys=[{"key": key, "usage": "key_agreement"}])
    site.host.run("key_archive", keys=[{"key": key}], key_owner="owner", recovery_groups=site.firm.groups())
    export = {
        "dest": path,
        "format": "pkcs8",
        "password": "another long password",
        "force": True,
        "keys": [{"key": key}],
    }
    site.host.run("key_export", exports=[export])


WRITERS = {
    "csr": _write_csr,
    "key_certificate": _install_certificate,
    "key_services": _copy_certificate,
    "key_export": _export_with_force,
}


@pytest.fixture
def site(tmp_path: Path) -> Site:
    site = Site(tmp_path)
    site.declare("tls", "signature")
    return site


@pytest.mark.parametrize("passphrase", [None, removal_site.PASSWORD], ids=["plain", "encrypted"])
@pytest.mark.parametrize("module", WRITERS)
def test_an_unarchived_decryption_key_is_not_overwritten(site, module, passphrase):
    key = Path(site.declare(passphrase=passphrase)["key"])
    site.generate()
    before = key.read_bytes()
    with pytest.raises(KeyopsError, match=key.name):
        WRITERS[module](site, str(key))
    assert key.read_bytes() == before


@pytest.mark.parametrize("module", WRITERS)
def test_the_same_options_write_to_a_free_path(site, module):
    site.generate()
    WRITERS[module](site, str(site.key_dir / "output"))
    assert (site.key_dir / "output").exists()
