# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The warnings about issuers whose certificates expire too soon for people."""

import pytest
from issuers.authorities import authority, create_csr, signed_by_openssl

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import issuer_lifetimes


@pytest.mark.parametrize(
    ("kind", "days", "remedies"), [("authority", 180, []), ("pki", 32, ["ttl"]), ("adcs", 179, ["template's validity"])]
)
def test_each_warning_has_the_remedy_of_its_issuer(tmp_path, kind, days, remedies):
    csr = create_csr(tmp_path, "anna")
    certificate = signed_by_openssl(authority(tmp_path / "ca"), csr, "-days", str(days))
    warnings = issuer_lifetimes.inspect({kind: {}}, certificate)
    assert all(remedy in warning.format() for remedy, warning in zip(remedies, warnings, strict=True))


@pytest.mark.parametrize(
    ("issuer", "count"),
    [
        ({"authority": {"days": "90"}}, 1),
        ({"authority": {"days": 365}}, 0),
        ({"pki": {"role": "mail"}}, 0),
        ({"tasks": "certify.yml"}, 0),
        ("self_signed", 0),
    ],
)
def test_check_mode_warns_only_of_what_the_settings_show(issuer, count):
    assert len(issuer_lifetimes.predict(issuer)) == count
