# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Lost keys, and certificates without which nobody could ask for them."""

from __future__ import annotations

import pytest
from auditing import gathered_facts as made

from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._oversight.audit.conftest import (
    archive,
    list_findings,
)


def test_an_archived_key_that_is_not_at_its_place_is_critical(audit, vault):
    key, host = made.new_key(), made.Host()
    archive(vault, key)
    host.key("/k", key, exists=False, key_id=None)
    host.certificate("/k.pem", key, ("keyAgreement",))
    result = audit({"web1": host, "web2": made.Host()})
    (lost,) = [row for row in result["audit"]["findings"] if row["id"] == "KL031"]
    assert (lost["host"], lost["place"], lost["severity"]) == ("web1", "/k", "critical")
    assert "keyops.lifecycle.request -e keyops_host=web1" in lost["remedy"]
    (certificate,) = [row for row in result["audit"]["findings"] if row["id"] == "KL013"]
    assert certificate["remedy"].startswith("Keep the certificate")


def test_a_key_that_lies_elsewhere_is_not_lost(audit, vault):
    key, host, other = made.new_key(), made.Host(), made.Host()
    archive(vault, key)
    host.key("/k", key, exists=False, key_id=None)
    other.key("/moved", key)
    assert "KL031" not in {row[0] for row in list_findings(audit({"web1": host, "web2": other}))}


@pytest.mark.parametrize(("days", "severity"), [(365, None), (20, "medium"), (5, "high")])
def test_a_requester_s_certificate_is_watched(audit, days, severity):
    key, host = made.new_key(), made.Host()
    host.key("/requester.key", key)
    host.certificate("/requester.pem", key, days=days)
    findings = audit({"web1": host}, requesters={"web1": "/requester.pem"})["audit"]["findings"]
    assert [row["severity"] for row in findings if row["id"] == "KL032"] == ([severity] if severity else [])


@pytest.mark.parametrize(("days", "severity"), [(365, None), (20, "medium"), (5, "high")])
def test_a_data_recovery_agent_s_certificate_is_watched_and_its_predecessors_are_not(audit, days, severity):
    key, host, other = made.new_key(), made.Host(), made.Host()
    host.key("/dra.key", key)
    for place, path, lasts in ((host, "/old.pem", 3), (other, "/dra.pem", days)):
        place.certificate(path, key, ("keyEncipherment",), days=lasts, subject="recovery agent")
        place.certificates[-1]["extended_key_usage"] = ["msEFSRecovery"]
    findings = audit({"web1": host, "web2": other})["audit"]["findings"]
    expected = [("web2", "/dra.pem", severity)] if severity else []
    assert [(row["host"], row["place"], row["severity"]) for row in findings if row["id"] == "KL016"] == expected


def test_the_receipt_shows_the_lost_key_of_a_renamed_host(audit, vault):
    key, host = made.new_key(), made.Host()
    host.receipts.append(archive(vault, key))
    host.key("/k", key, exists=False, key_id=None)
    assert ("KL031", "renamed", "/k") in list_findings(audit({"renamed": host}, inventory=["renamed"]))
