# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys under outdated encryption: one that may only sign is never taken for plain RSA."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyUnreadable, WrongPassphrase
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file

SCHEMES = (
    *("-v2 des3", "-v1 PBE-SHA1-3DES", "-v1 PBE-SHA1-2DES", "-v1 PBE-MD5-DES"),
    *("-v1 PBE-SHA1-RC2-40", "-v1 PBE-SHA1-RC2-128", "-v1 PBE-SHA1-RC4-40", "-v1 PBE-SHA1-RC4-128"),
    *("-v1 PBE-SHA1-DES", "-v1 PBE-MD5-RC2-64", "-v1 PBE-SHA1-RC2-64", "-v2 des-cbc", "-v2 rc2-40-cbc", "-v2 rc2-cbc"),
    *("-v2 camellia-256-cbc", "-v2 seed-cbc", "-v2 bf-cbc", "-v2 cast5-cbc", "-v2 id-aes256-wrap-pad"),
    *("-v2 aes-128-ecb", "-v2 aes-192-ofb", "-v2 aes-256-cfb", "-v2 aes256 -v2prf hmacWithSHA512-256"),
)


@pytest.fixture(scope="module", params=["RSA", "RSA-PSS"])
def plain(request, shell, tmp_path_factory) -> tuple[str, Path]:
    path = tmp_path_factory.mktemp("plain") / "key.pem"
    shell(f"openssl genpkey -algorithm {request.param} -out {path}")
    return {"RSA": "rsa-2048", "RSA-PSS": "rsassa-pss"}[request.param], path


@pytest.mark.parametrize("scheme", SCHEMES)
def test_what_may_only_sign_is_reported(plain, scheme, shell, tmp_path):
    algorithm, path = plain
    options = f"{scheme} -provider legacy -provider default -passout pass:abcdef"
    shell(f"openssl pkcs8 -topk8 {options} -in {path} -out {tmp_path}/key.pem")
    data = (tmp_path / "key.pem").read_bytes()
    facts = file.load(data, "abcdef").facts
    assert facts == replace(file.read_facts(path.read_bytes()), container="encrypted-pkcs8")
    assert facts.algorithm == algorithm
    with pytest.raises(WrongPassphrase):
        file.load(data, "wrong")


@pytest.mark.parametrize("cipher", ["aria-256-cbc"])
def test_a_cipher_that_is_not_known_is_named(cipher, shell, tmp_path):
    """Some versions of the library know some of them."""
    shell(f"openssl genpkey -algorithm X25519 -out {tmp_path}/plain")
    shell(f"openssl pkcs8 -topk8 -v2 {cipher} -in {tmp_path}/plain -passout pass:abcdef -out {tmp_path}/key.pem")
    for passphrase in ("abcdef", "wrong"):
        try:
            facts = file.read_facts((tmp_path / "key.pem").read_bytes(), passphrase)
            assert passphrase == "abcdef" and facts.algorithm == "x25519"
        except KeyUnreadable as error:
            assert error.__class__ is KeyUnreadable and "cipher 1.2." in str(error)
