# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys and certificates through the libraries that deviate from the standard: YubiHSM, NetHSM and tpm2-pkcs11."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial, wraps
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from faults.durable_steps import run_until_step
from hsm import devices, in_process, tokens
from hsm.token_host import TokenHost
from pkcs11 import Attribute, KeyType, Mechanism
from pkcs11.util.rsa import decode_rsa_private_key

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import SignatureInvalid, TokenError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import dsse
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations import uri
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.open_tokens import (
    OpenToken,
    OpenTokens,
    RequestedKey,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import token_facts, token_key_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import card, key_pairs, probe

pytestmark = pytest.mark.full

DEVICES = ("yubihsm", "nethsm", "tpm")


@pytest.fixture
def host(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[TokenHost]:
    with getattr(devices, request.param)(tmp_path) as started:
        yield started


def in_own_process(test: Callable[..., None]) -> Callable[..., None]:
    """Fork for a test that uses ``logged_in``. The threads of a library would block the forks of later tests."""

    @wraps(test)
    def run_forked(**fixtures: object) -> None:
        run_until_step(partial(test, **fixtures), 0, writes=())

    return run_forked


@contextmanager
def logged_in(host: TokenHost) -> Iterator[OpenToken]:
    key = RequestedKey("web", uri.parse_key(host.uri("web")), host.pin)
    with in_process.fresh_library(host.store.library, host.store.environment), OpenTokens([key], None) as opened:
        opened.all[0].read_objects(in_full=True)
        yield opened.all[0]


def run(host: TokenHost, *items: dict) -> bool:
    """Run private_key, which must succeed, and return whether it has changed anything."""
    result = host.run(*items)
    assert "error_class" not in result, result["msg"]
    return bool(result["changed"])


def certify(host: TokenHost, folder: Path) -> bytes:
    """Have OpenSSL verify a CSR of the key ``web`` and issue ``web.pem``; return the certificate in DER."""
    request = {"key": host.uri("web"), "pin": host.pin, "usage": "signature", "subject": "CN=web"}
    result = host.csr({**request, "path": f"{folder}/web.csr"})
    assert "error_class" not in result, result["msg"]
    for command in (
        f"req -x509 -newkey ed25519 -nodes -subj /CN=ca -keyout {folder}/ca.key -out {folder}/ca.pem",
        f"x509 -req -in {folder}/web.csr -CA {folder}/ca.pem -CAkey {folder}/ca.key -out {folder}/web.pem",
    ):
        host.store.run(["openssl", *command.split()]).check_returncode()
    return x509.load_pem_x509_certificate((folder / "web.pem").read_bytes()).public_bytes(serialization.Encoding.DER)


@pytest.mark.parametrize(
    ("host", "relabelling", "can_import"),
    [("yubihsm", "apparent", True), ("nethsm", "by_id", True), ("tpm", "in_place", False)],
    indirect=["host"],
)
@in_own_process
def test_capabilities_and_probe_leave_nothing(host: TokenHost, relabelling: str, can_import: bool) -> None:
    with logged_in(host) as token:
        found = token.capabilities
        failed = [finding.name for finding in probe.probe(token.session) if finding.outcome == probe.FAILS]
    assert (found.relabelling, found.can_import) == (relabelling, can_import)
    assert not (found.has_session_keys or found.can_copy or found.can_wrap)
    assert ("decryption_key_does_not_sign" in failed) == (relabelling == "by_id")
    assert not host.seen()


@pytest.mark.parametrize("algorithm", ["ec-p256", "rsa-2048"])
@pytest.mark.parametrize("host", DEVICES, indirect=True)
@in_own_process
def test_signing_keys_are_generated_certified_and_removed(host: TokenHost, algorithm: str, tmp_path: Path) -> None:
    key = host.key("web", usage="signature", algorithm=algorithm, accept_findings=["signing_key_does_not_decrypt"])
    other = host.key("other", usage="signature")
    assert host.run(key, other, check=True)["changed"] and not host.seen()
    assert run(host, key, other)

    certificate = certify(host, tmp_path)
    key.update(certificate=str(tmp_path / "web.pem"), certificate_on_token=True)
    assert run(host, key)
    assert not run(host, key, other)
    with logged_in(host) as token:
        assert [item.handle[Attribute.VALUE] for item in token.objects if item.kind == "certificate"] == [certificate]

    absent = [
        {"key": item["key"], "pin": host.pin, "state": "absent", "destroy_unarchived": True} for item in (key, other)
    ]
    assert run(host, *absent)
    with logged_in(host) as token:
        assert not token.objects and not token.leftovers


@pytest.mark.parametrize(
    ("host", "options", "finding"),
    [
        ("nethsm", {"usage": "signature"}, "signing_key_does_not_decrypt"),
        ("tpm", {"usage": "key_transport", "archive": "never"}, "decryption_key_does_not_sign"),
    ],
    indirect=["host"],
)
@in_own_process
def test_a_second_usage_is_refused_with_the_line_that_accepts_it(host: TokenHost, options: dict, finding: str) -> None:
    key = host.key("web", algorithm="rsa-2048", accept_findings=["copies_keep_usage"], **options)
    refused = host.run(key)
    assert refused["error_class"] == "UnsafeTokenRefused"
    assert f"accept_findings: [copies_keep_usage, {finding}]" in refused["msg"]
    assert not host.seen()

    key["accept_findings"].append(finding)
    assert run(host, key)
    assert not run(host, key)
    with logged_in(host) as token:
        token_key_match.prove_match(token.list_private_keys("web")[0])


@pytest.mark.parametrize("host", ["nethsm"], indirect=True)
def test_an_existing_dual_use_key_needs_the_same_line(host: TokenHost) -> None:
    key = host.key("web", usage="signature", algorithm="rsa-2048")
    run(host, {**key, "accept_findings": ["signing_key_does_not_decrypt"]})
    assert "accept_findings: [signing_key_does_not_decrypt]" in host.run(key)["msg"]


@pytest.mark.parametrize(("signs", "decrypts"), [(False, True), (True, False), (True, True)])
@pytest.mark.parametrize("host", ["nethsm"], indirect=True)
@in_own_process
def test_constant_usage_attributes_are_corrected(host: TokenHost, signs: bool, decrypts: bool) -> None:
    der = rsa.generate_private_key(65537, 2048).private_bytes(
        serialization.Encoding.DER, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )
    template = {Attribute.LABEL: "web", Attribute.SIGN: signs, Attribute.DECRYPT: decrypts}
    with logged_in(host) as token:
        token.session.create_object({**decode_rsa_private_key(der), **template})
        token.read_objects()
        (key,) = token.list_private_keys("web")
        token_key_match.prove_match(key)
    assert (key.attributes["sign"], key.attributes["decrypt"]) == (signs, decrypts)
    assert token_facts.read_facts(key).bound_usage == ("signature" if signs else "key_transport")


@pytest.mark.parametrize("host", ["tpm"], indirect=True)
@in_own_process
def test_a_new_key_never_gets_the_handle_of_an_existing_one(host: TokenHost) -> None:
    run(host, host.key("oldest", usage="signature"), host.key("kept", usage="signature"))
    kept = host.seen()["kept"]
    with logged_in(host) as token:
        key_pairs.destroy(token.get_pair(token.list_private_keys("oldest")[0]))
        with pytest.raises(TokenError, match="run again"):
            key_pairs.CardDraft(token.session, key_pairs.NewKey("ec-p256", "signature", "web"))
    assert run(host, host.key("web", usage="signature"))
    assert host.seen()["kept"] == kept


@in_own_process
def test_only_the_signing_proof_is_valid_with_pkcs1_padding(tmp_path: Path) -> None:
    store = tokens.softhsm(tmp_path / "hsm")
    store.pins = tokens.new_pins()
    pins = ["--pin", store.pins["pin"], "--so-pin", store.pins["so_pin"]]
    store.run(["softhsm2-util", "--init-token", "--free", "--label", "ops", *pins]).check_returncode()
    limits = {Attribute.ALLOWED_MECHANISMS: struct.pack("L", Mechanism.SHA256_RSA_PKCS)}
    with logged_in(TokenHost(store, "ops", tmp_path / "state")) as token:
        token.session.generate_keypair(KeyType.RSA, 2048, label="web", store=True, private_template=limits)
        token.read_objects()
        (key,) = token.list_private_keys("web")
        facts = token_facts.read_facts(key)
        private_key = card.as_private_key(key)
        proof = signing_proof.require_proof(private_key, facts.key_id)

    signing_proof.verify(proof, facts.public_key, facts.key_id)
    with pytest.raises(SignatureInvalid):
        dsse.verify_with_key(proof, signing_proof.SigningProof.PAYLOAD_TYPE, private_key.public_key())


@pytest.mark.parametrize("host", ["tpm"], indirect=True)
@in_own_process
def test_finding_is_a_valid_signature_and_does_not_refuse_an_existing_key(host: TokenHost) -> None:
    key = host.key("web", algorithm="rsa-2048", usage="key_transport", archive="never")
    assert run(host, {**key, "accept_findings": ["decryption_key_does_not_sign"]})
    assert not run(host, key)
    with logged_in(host) as token:
        (private,) = token.list_private_keys("web")
        assert probe.check_usage_enforcement(private.handle, "key_transport", is_rsa=True)
        signature = probe._prepare_signing(private.handle, Mechanism.RSA_PKCS)()
    public_key = serialization.load_der_public_key(private.public_key)
    assert public_key.recover_data_from_signature(signature, padding.PKCS1v15(), None) == probe._DIGEST_INFO
