# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit shows extractable CA keys, and keys that have passed through memory."""

from __future__ import annotations

import pytest
from auditing import gathered_facts as made

from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._oversight.audit.conftest import archive

URI = "pkcs11:token=ops;object=key?module-path=/usr/lib/token.so"
CA = {"usage": "certificate_signing"}
STRICT = {"all_usages": {"through_memory": "never"}, "usages": {"certificate_signing": {"extractable": "never"}}}


@pytest.mark.parametrize(
    ("usage", "extractable", "item", "policy", "expected"),
    [
        ("signature", True, CA, None, {"KL051"}),
        ("signature", True, CA, STRICT, {"KL051", "KL023"}),
        ("signature", False, {**CA, "extractable": True}, STRICT, set()),
        ("key_agreement", False, {"through_memory": "yes"}, None, {"KL052"}),
        ("key_agreement", False, {"through_memory": True}, STRICT, {"KL052", "KL023"}),
        ("key_agreement", False, {"through_memory": "no"}, STRICT, set()),
        ("key_agreement", True, {"through_memory": True}, None, set()),
    ],
)
def test_findings_of_a_declared_key(audit, usage, extractable, item, policy, expected):
    host = made.Host()
    host.key(URI, usage=usage, container="token", token={"attributes": {"extractable": extractable}})
    result = audit({"ca1": host}, declared={"ca1": [{"key": URI, **item}]}, policy=policy, use_vault=False)
    unarchived = {"KL010"} if usage == "key_agreement" else set()  # there is no vault
    assert {row["id"] for row in result["audit"]["findings"]} == expected | unarchived


def test_an_undeclared_ca_key_is_recognized_by_its_certificate(audit):
    host = made.Host()
    key = made.new_key()
    host.key(URI, key, usage="signature", container="token", token={"attributes": {"extractable": True}})
    host.certificate("/root.pem", key, ("keyCertSign",), ca=True)
    assert "KL051" in {row["id"] for row in audit({"ca1": host})["audit"]["findings"]}


@pytest.mark.parametrize(("archived_from", "expected"), [(URI, {"KL052"}), ("/mail.key", set())])
def test_the_archive_record_shows_a_key_from_memory_without_its_item(audit, vault, archived_from, expected):
    host = made.Host()
    key = made.new_key()
    host.key(URI, key, usage="key_agreement", container="token")
    host.receipts.append(archive(vault, key, place=archived_from))
    assert {row["id"] for row in audit({"web1": host})["audit"]["findings"]} == expected
