# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Under OpenSSL's real FIPS provider, a refusal concerns one key or file, and names the algorithm."""

from __future__ import annotations

import base64
import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from harness import fips, prerequisites

pytestmark = pytest.mark.needs("debian-mirror", "python3-cryptography", "age", "openssh-client")

HOST = "ansible_collections.keyops.lifecycle.plugins.module_utils"
PROGRAM = f"""
import json, sys
from pathlib import Path
from {HOST}._data_recovery.decryption.cms import decryptor, messages
from {HOST}._data_recovery.decryption.efs import efs_cipher
from {HOST}._lifecycle.pkcs12 import export_profiles, pkcs12_write
from {HOST}._pki.discovery import search
from {HOST}._base.errors import KeyopsError
from {HOST}._lifecycle.key_access import age_files, key_reader
from {HOST}._pki.keys import generate
from {HOST}._pki.usage import directory_walk, ssh

def load(name):
    return key_reader.KeyReader().load_validated(str(Path(name).absolute()), "a long passphrase")[1]

def decrypt(name, key="rsa.key"):
    loaded = key_reader.load_with_quick_check(key_reader.KeyReader().load(str(Path(key).absolute()), None))
    return messages.decrypt(Path(name).read_bytes(), [decryptor.Decryptor(key, loaded)]).content.decode()

def find():
    no_ssh = ssh.SshPaths("/dev/null", "/nonexistent")
    limits = directory_walk.Limits()
    spec = search.SearchSpec((str(Path.cwd()),), limits, passphrases=("a long passphrase",), ssh=no_ssh)
    return dict((Path(found.file_info.path).name, str(found.key.error or "")) for found in search.run(spec).keys)

results = dict()
for expression in sys.argv[1:]:
    try:
        results[expression] = eval(expression)
    except KeyopsError as error:
        results[expression] = type(error).__name__ + ": " + str(error)
print(json.dumps(results, default=str))
"""
FILES = """
export PASSPHRASE='a long passphrase'
openssl req -x509 -newkey rsa:2048 -nodes -keyout rsa.key -out rsa.pem -subj /CN=mail
openssl req -x509 -newkey rsa:1024 -nodes -keyout small.key -out small.pem -subj /CN=mail
openssl genpkey -algorithm ed25519 -out ed25519.key
openssl rsa -in rsa.key -traditional -aes256 -passout env:PASSPHRASE -out traditional.key
openssl pkcs8 -topk8 -in rsa.key -scrypt -passout env:PASSPHRASE -out scrypt.key
ssh-keygen -t ed25519 -N '' -f ssh.key
age-keygen -o age.txt
for cipher in aes256 des3 camellia128; do
    printf noon | openssl cms -encrypt -$cipher -outform DER -out $cipher.p7m rsa.pem
done
printf noon | openssl cms -encrypt -aes256 -outform DER -out small.p7m small.pem
"""
DECRYPTIONS = ["decrypt('aes256.p7m')", "decrypt('des3.p7m')", "decrypt('small.p7m', 'small.key')"]
REFUSALS = {
    "generate.generate([('ed25519', 'signature')])": ("AlgorithmUnavailable", "ed25519"),
    "generate.generate([('ec-brainpoolp256r1', 'key_agreement')])": ("AlgorithmUnavailable", "ec-brainpoolp256r1"),
    "load('ed25519.key')": ("AlgorithmUnavailable", "ed25519"),
    "load('ssh.key')": ("AlgorithmUnavailable", "ed25519"),
    "load('small.key')": ("AlgorithmUnavailable", "rsa-1024"),
    "load('traditional.key')": ("AlgorithmUnavailable", "traditional PEM"),
    "load('scrypt.key')": ("AlgorithmUnavailable", "scrypt"),
    "age_files.read(str(Path('age.txt').absolute()))": ("AlgorithmUnavailable", "x25519"),
    "pkcs12_write.encrypt(b'', 'password', export_profiles.PROFILES['legacy'])": ("AlgorithmUnavailable", "3DES"),
    "decrypt('camellia128.p7m')": ("DataUnsupported", "camellia"),
    "efs_cipher._decrypt_desx(bytes(16), bytes(512))": ("DataUnsupported", "DESX"),
}


@pytest.fixture(scope="module")
def results(tmp_path_factory: pytest.TempPathFactory) -> Any:
    """The value or error of each expression in FIPS mode, with files that were made outside it."""
    directory: Path = tmp_path_factory.mktemp("fips")
    subprocess.run(["sh", "-ec", FILES], cwd=directory, check=True)
    (directory / "wg0.conf").write_bytes(b"[Interface]\nPrivateKey = " + base64.b64encode(os.urandom(32)))
    command = [fips.interpreter(), "-c", PROGRAM, "find()", *DECRYPTIONS, *REFUSALS]
    environment = {**os.environ, "PYTHONPATH": str(prerequisites.CHECKOUT / ".build/collections")}
    return json.loads(subprocess.check_output(command, cwd=directory, env=environment))


@pytest.mark.parametrize("expression", REFUSALS)
def test_refusal_names_the_algorithm_and_the_mode(results: Any, expression: str) -> None:
    error_class, algorithm = REFUSALS[expression]
    assert results[expression].startswith(error_class)
    assert f"refuses {algorithm}" in results[expression]
    assert " in FIPS mode; " in results[expression]


@pytest.mark.parametrize("expression", DECRYPTIONS)
def test_mail_is_decrypted_although_it_could_not_be_encrypted(results: Any, expression: str) -> None:
    assert results[expression] == "noon"


def test_search_names_refused_keys_and_identifies_the_others(results: Any) -> None:
    errors = results["find()"]
    assert {name for name in errors if not errors[name]} == {"rsa.key", "small.key", "ssh.key"}
    refused = {name for name in errors if "FIPS mode" in errors[name]}
    assert refused == {"age.txt", "wg0.conf", "ed25519.key", "traditional.key", "scrypt.key"}


def test_an_existing_key_is_replaced_at_a_new_path_because_rotate_cannot_read_it(results: Any) -> None:
    assert "at a new path" in results["find()"]["ed25519.key"]
