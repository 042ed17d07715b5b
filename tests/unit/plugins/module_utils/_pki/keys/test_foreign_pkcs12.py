# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ciphers and MACs with which other programs protect PKCS#12 files."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import keywrap

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyUnreadable, WrongPassphrase
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import pkcs12_open
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pkcs12

PASSWORD = "old-password"


@pytest.fixture(scope="module")
def pair(shell, tmp_path_factory) -> Path:
    """Return a directory with key.pem, key.der and certificate.pem."""
    directory = tmp_path_factory.mktemp("pair")
    options = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a"
    shell(f"cd {directory} && openssl req -x509 {options} -keyout key.pem -out certificate.pem")
    shell(f"cd {directory} && openssl pkcs8 -topk8 -nocrypt -in key.pem -outform DER -out key.der")
    return directory


def export(shell, pair: Path, path: Path, options: str = "") -> Path:
    sources = f"-inkey {pair}/key.pem -in {pair}/certificate.pem -name a"
    providers = "-provider default -provider legacy"
    shell(f"openssl pkcs12 -export {providers} {sources} -passout pass:{PASSWORD} -out {path} {options}")
    return path


def require_readable(path: Path) -> None:
    contents = pkcs12_open.decrypt(path.read_bytes(), PASSWORD).contents
    assert (len(contents.keys), len(contents.certificates), contents.undecrypted_count) == (1, 1, 0)


@pytest.mark.parametrize(
    "options",
    [
        "-keypbe PBE-MD5-DES -certpbe camellia-128-cbc",
        "-keypbe id-aes128-wrap-pad",
        "-macalg md5",
        "-macalg sha512-256",
        "-macalg sha3-256",
    ],
)
def test_files_of_openssl_are_read(shell, pair, tmp_path, options):
    path = export(shell, pair, tmp_path / "a.p12", options)
    require_readable(path)
    with pytest.raises(WrongPassphrase):
        pkcs12_open.decrypt(path.read_bytes(), "wrong")


@pytest.mark.needs("libnss3-tools")
def test_the_iv_that_nss_derives_for_pbes1_is_found(shell, pair, tmp_path):
    source = export(shell, pair, tmp_path / "a.p12")
    shell(f"certutil -N -d {tmp_path} --empty-password && pk12util -i {source} -d {tmp_path} -W {PASSWORD}")
    shell(f"pk12util -o {tmp_path}/nss.p12 -n a -d {tmp_path} -W {PASSWORD} -c DES-CBC -C NONE")
    require_readable(tmp_path / "nss.p12")


@pytest.mark.parametrize(("options", "name"), [("-keypbe aria-256-cbc", "ARIA"), ("-macalg ripemd160", "RIPEMD-160")])
def test_a_refusal_names_the_algorithm_and_commands_that_work(shell, pair, tmp_path, options, name):
    path = export(shell, pair, tmp_path / "FILE", options)
    with pytest.raises(KeyUnreadable, match=name) as refusal:
        pkcs12_open.decrypt(path.read_bytes(), PASSWORD)
    for command in re.findall(r"openssl pkcs12 .*? -out [\w.]+", str(refusal.value)):
        shell(f"cd {tmp_path} && {command} -passin pass:{PASSWORD} -passout pass:{PASSWORD}")
    require_readable(tmp_path / "NEW")


@pytest.mark.parametrize("parameters", [b"", der.write(der.OCTET_STRING, bytes(8))], ids=["standard", "Dogtag"])
@pytest.mark.parametrize("is_padded", [True, False], ids=["RFC 5649", "RFC 3394"])
def test_a_key_under_aes_key_wrap_is_read(pair, is_padded, parameters):
    key = (pair / "key.der").read_bytes()
    salt = bytes(16)
    wrapping_key = hashlib.pbkdf2_hmac("sha1", PASSWORD.encode(), salt, 10, 32)
    if is_padded:
        wrapped = keywrap.aes_key_wrap_with_padding(wrapping_key, key)
    else:
        count = 8 - len(key) % 8
        wrapped = keywrap.aes_key_wrap(wrapping_key, key + bytes([count]) * count)

    kdf_parameters = der.write(der.SEQUENCE, der.write(der.OCTET_STRING, salt), der.write_integer(10))
    kdf = der.write(der.SEQUENCE, der.oid("1.2.840.113549.1.5.12"), kdf_parameters)
    cipher = der.write(der.SEQUENCE, der.oid(f"2.16.840.1.101.3.4.1.{48 if is_padded else 45}"), parameters)
    scheme = der.write(der.SEQUENCE, der.oid("1.2.840.113549.1.5.13"), der.write(der.SEQUENCE, kdf, cipher))
    encrypted = der.write(der.SEQUENCE, scheme, der.write(der.OCTET_STRING, wrapped))
    assert pkcs12.decrypt(encrypted, PASSWORD) == key
    with pytest.raises(WrongPassphrase):
        pkcs12.decrypt(encrypted, "wrong")
