# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A decryption key keeps its attributes and can be certified, wherever it has come from."""

from __future__ import annotations

from hsm.token_site import TokenSite, get_key_id

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import possession


def move_from_file(site: TokenSite) -> str:
    """Provision the key in a file, recover it into the token, and return its ID."""
    on_token = site.item
    site.item = {name: on_token[name] for name in ("usage", "algorithm", "request", "certificate")}
    site.item["key"] = str(site.key)
    key_id = get_key_id(site.provision())
    site.item = on_token
    site.recover(key_id)
    return key_id


def test_recovery_and_rotation_keep_the_attributes_and_certificates(tmp_path):
    site = TokenSite(tmp_path, "key_transport", unwrap=True, extractable=True, certificate_on_token=True)
    key_id = get_key_id(site.provision())
    site.token.remove("mail", "ops")

    assert "extractable" not in " ".join(site.request(key_id).get("warnings", ()))
    site.recover(key_id)
    assert site.list_objects("privkey", "Usage") == [("mail", "decrypt, unwrap")]
    assert site.has_current_certificate()

    site.rotate(key_id)
    old = f"mail.{key_id[:16]}"
    assert site.list_objects("privkey", "Usage") == [("mail", "decrypt, unwrap"), (old, "decrypt, unwrap")]
    assert site.list_objects("cert", "ID") == site.list_objects("privkey", "ID")
    assert site.has_current_certificate()

    site.item["request"]["subject"] = "CN=renamed"
    assert site.provision()["certified"]["changed"]
    assert site.has_current_certificate()


def test_a_key_from_a_file_keeps_its_signed_csr_even_after_a_mistyped_subject(tmp_path):
    site = TokenSite(tmp_path)
    key_id = move_from_file(site)
    signed = site.csr.read_bytes()
    assert "extractable: true" in " ".join(site.request(key_id)["warnings"])

    result = site.provision()
    assert not result["requested"]["changed"] and not result["certified"]["changed"]

    site.item["request"]["subject"] = "CN=mistyped"
    options = {"keys": [site.item], "issuer": {"pki": {"role": "mail"}}, **site.archiving}
    refused = site.run("provision", options)
    assert refused["error_class"] == "IssuerRefused" and "refuses an unsigned CSR" in refused["msg"]

    site.item["request"]["subject"] = "CN=mail"
    assert not site.provision()["certified"]["changed"]
    assert site.csr.read_bytes() == signed


def test_an_unsigned_csr_is_certified_only_after_the_right_answer(tmp_path, monkeypatch):
    site = TokenSite(tmp_path, archive=False)
    site.provision()
    before = site.certificate.read_bytes()
    site.item["request"]["subject"] = "CN=renamed"

    with monkeypatch.context() as patch:
        patch.setattr(possession, "answer_challenge", lambda *_arguments: "0" * 64)
        refused = site.run("provision", {"keys": [site.item], "issuer": site.issuer, "key_owner": "owner"})
    assert refused["error_class"] == "PossessionNotProven"
    assert site.certificate.read_bytes() == before

    assert site.provision()["certified"]["results"][0]["subject"] == "CN=renamed"
    assert "without proof of possession: pin is missing" in " ".join(site.renew(pin=None)["warnings"])
