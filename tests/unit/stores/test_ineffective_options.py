# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key on a token that lacks what its item asks for is kept, and fails the run until the remedy is followed."""

from dataclasses import replace

from hsm.token_site import TokenSite
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import capabilities
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import generation_checks


def rotate(site, variables):
    """Replace the key in use, and return how that run would end."""
    item = {**site.item, "destroy_unarchived": True}  # SoftHSM cannot keep the old key
    options = {"keys": [item], "issuer": site.issuer}
    (row,) = site.succeed("private_key_info", keys=[site.token.key("mail")])["results"]
    return site.judge("rotate", {**options, "key_ids": [row["key_id"]]}, variables)


def test_unwrap_for_an_archived_key_that_only_decrypts(tmp_path):
    site = TokenSite(tmp_path, "key_transport")
    assert site.apply({}).succeeded
    site.item["unwrap"] = True

    problem_ends.check("key-cannot-unwrap", site.apply, "Remove the option", lambda _problem: site.item.pop("unwrap"))


def test_extractable_for_a_signing_key(tmp_path):
    site = TokenSite(tmp_path, "signature")
    assert site.apply({}).succeeded
    site.item["extractable"] = True
    assert not site.apply({}).succeeded

    problem_ends.check(
        "ignored-extractable", site.apply, "Remove the option", lambda _problem: site.item.pop("extractable")
    )


def test_an_rsa_key_for_tls_on_a_token_without_pss(tmp_path, monkeypatch):
    monkeypatch.setattr(generation_checks, "lacks_pss", lambda _token, private: private.key_type == "RSA")
    site = TokenSite(tmp_path, "authentication")
    site.item.update(algorithm="rsa-2048", verify=False)
    is_first = iter([True])

    def generate(variables):
        """The problem is about a new key, so each run needs one."""
        return site.apply(variables) if next(is_first, False) else rotate(site, variables)

    problem_ends.check(
        "tls-key-without-pss", generate, "algorithm: ec-p256", lambda _problem: site.item.update(algorithm="ec-p256")
    )


def test_a_cas_successor_on_a_device_whose_backup_omits_it(tmp_path, monkeypatch):
    site = TokenSite(tmp_path)
    site.item = {**site.token.key("mail"), "purpose": "ca", "names": ["Root"], "certificate": str(site.certificate)}
    site.item["issuer"] = "self_signed"
    site.provision()
    create = capabilities.Capabilities
    monkeypatch.setattr(
        capabilities, "Capabilities", lambda **found: replace(create(**found), backs_up_only_extractable_keys=True)
    )

    problem_ends.check(
        "ca-successor-without-backup",
        lambda variables: rotate(site, variables),
        "set extractable: false",
        lambda _problem: site.item.update(extractable=False),
    )
