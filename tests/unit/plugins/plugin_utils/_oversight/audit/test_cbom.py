# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The CBOM, and the report's table of quantum-vulnerable keys."""

import json
import re

import pytest
from auditing import gathered_facts as made
from auditing import report_data
from auditing.cbom_reader import Cbom, list_locations

from ansible_collections.keyops.lifecycle.plugins.filter.audit_report import audit_report
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import quantum_risk


def export(outcome):
    return Cbom(json.dumps(audit_report(outcome, "cbom")))


def test_copies_are_one_component_in_any_order_of_hosts(audit):
    host = made.Host()
    key = made.new_key()
    host.key("/a.key", key, usage="authentication")
    host.certificate("/a.pem", key)
    cbom = export(audit({"web1": host, "web2": host})["audit"])

    assert cbom.is_complete
    located = [list_locations(component) for component in cbom.components if "evidence" in component]
    assert located == [["web1:/a.key", "web2:/a.key"], ["web1:/a.pem", "web2:/a.pem"]]
    assert cbom.resolve(cbom.find("/a.pem")["subjectPublicKeyRef"])["id"] == cbom.find("/a.key")["id"]
    assert "state" not in cbom.find("/a.key")
    assert export(audit({"web2": host, "web1": host})["audit"]).components == cbom.components


@pytest.mark.parametrize(
    ("algorithm", "usage", "container", "primitive", "category", "risk"),
    [
        ("rsa-3072", "key_transport", "pkcs8", "pke", 0, quantum_risk.DECRYPTS),
        ("x25519", None, "age", "key-agree", 0, quantum_risk.DECRYPTS),
        ("x25519", "authentication", "wireguard", "key-agree", 0, quantum_risk.DECRYPTS),
        ("ec-p256", None, "pkcs8", "unknown", 0, quantum_risk.MAY_DECRYPT),
        ("rsa-2048", "conflict", "pkcs8", "unknown", 0, quantum_risk.MAY_DECRYPT),
        ("ed25519", None, "pkcs8", "signature", 0, quantum_risk.SIGNS),
        ("1.2.3.4", "key_transport", "jks", "unknown", None, quantum_risk.UNKNOWN),
        ("ml-kem-768", None, "pkcs8", "kem", 3, quantum_risk.RESISTANT),
        ("ml-dsa-87", None, "pkcs8", "signature", 5, quantum_risk.RESISTANT),
    ],
)
def test_algorithms(audit, algorithm, usage, container, primitive, category, risk):
    host = made.Host()
    host.key("/a", algorithm=algorithm, usage=usage, container=container, public_key=None)
    outcome = audit({"web1": host})["audit"]
    cbom = export(outcome)
    properties = cbom.resolve(cbom.find("/a")["algorithmRef"])
    assert (properties["primitive"], properties.get("nistQuantumSecurityLevel")) == (primitive, category)
    assert quantum_risk.classify(outcome["keys"][0]) == risk


def test_a_token_does_not_hide_a_copy_in_a_file(audit):
    host = made.Host()
    key = made.new_key()
    host.key("pkcs11:token=a;object=b", key, container="token", mode=None)
    host.key("/copy", key)
    occurrences = export(audit({"web1": host})["audit"]).components[0]["evidence"]["occurrences"]
    assert [occurrence["additionalContext"] for occurrence in occurrences] == ["token", "file, pkcs8"]


def test_every_gap_makes_it_incomplete(audit):
    locked = made.Host()
    locked.key("/a", key_id=None, algorithm=None, public_key=None)
    empty = made.Host().result()
    accepted = [{"id": "KL024", "host": "web1", "reason": "known", "expires": "2027-01-01"}]
    for host in (locked, None, {**empty, "searched": {"complete": False}}, {**empty, "not_looked_at": ["2 skipped"]}):
        assert not export(audit({"web1": host}, accepted=accepted)["audit"]).is_complete
    assert not export(audit({"web1": empty}, limit="web1")["audit"]).is_complete


def test_malformed_details_are_omitted(audit):
    host = made.Host()
    host.certificate("/a.pem", made.new_key())
    host.certificates[0].update(not_after="soon", signature_algorithm=[], algorithm="<b>", key_id=None, subject=None)
    certificate = export(audit({"web1": host})["audit"]).find("/a.pem")
    assert not {"notValidAfter", "signatureAlgorithmRef"} & set(certificate)


def test_an_audit_of_an_earlier_release():
    outcome, _history = report_data.build_outcome_and_history(hosts=4, keys=60)
    del outcome["certificates"], outcome["disk_keys"]
    for key in outcome["keys"]:
        del key["state"]
    assert not export(outcome).is_complete
    assert "quantum-table" in audit_report(outcome, "page")


def test_the_page_lists_decryption_keys_first_however_many_others_there_are(audit):
    host = made.Host()
    host.key("/signs", usage="signature")
    host.key("/unknown")
    host.key("/decrypts", usage="key_agreement")
    outcome = audit({"web1": host})["audit"]
    outcome["keys"] = outcome["keys"][:1] * 600 + outcome["keys"]
    page = audit_report(outcome, "page")
    risks = re.findall('data-label="Risk">([^<]*)', page)
    assert risks == [quantum_risk.DECRYPTS, quantum_risk.MAY_DECRYPT] + [quantum_risk.SIGNS] * 498
    assert "The first 500 of 603" in page
