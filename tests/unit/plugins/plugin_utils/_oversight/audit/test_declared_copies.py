# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit accepts the declared copies of a decryption key, and no other copies."""

import pytest
from auditing import gathered_facts as made

from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._oversight.audit.conftest import list_findings

ITEM = {"key": "/k"}


@pytest.mark.parametrize(
    ("usage", "bit", "paths", "items", "is_finding"),
    [
        pytest.param("key_agreement", "keyAgreement", ["/k"], [ITEM], False, id="declared"),
        pytest.param("key_agreement", "keyAgreement", ["/k"], [], True, id="undeclared"),
        pytest.param("key_agreement", "keyAgreement", ["/k"], [{**ITEM, "state": "absent"}], True, id="absent"),
        pytest.param("key_agreement", "keyAgreement", ["/k", "/l"], [ITEM], True, id="third copy"),
        pytest.param("key_agreement", "keyAgreement", ["/k", "/l"], [ITEM, {"key": "/l"}], True, id="twice on a host"),
        pytest.param("key_agreement", "digitalSignature", ["/k"], [ITEM], True, id="mislabelled"),
        pytest.param("key_agreement", None, ["/k"], [ITEM], True, id="unrestricted certificate"),
        pytest.param("authentication", "digitalSignature", ["/k"], [ITEM], True, id="signing"),
    ],
)
def test_copies(audit, usage, bit, paths, items, is_finding):
    key = made.new_key()
    hosts = {"web1": made.Host(), "web2": made.Host()}
    hosts["web1"].key("/k", key, usage=usage)
    hosts["web1"].certificate("/k.pem", key, (bit,) if bit else None)
    for path in paths:
        hosts["web2"].key(path, key, usage=usage)

    result = audit(hosts, declared={"web1": [ITEM], "web2": items})
    assert (("KL009", "web1", "/k") in list_findings(result)) == is_finding
