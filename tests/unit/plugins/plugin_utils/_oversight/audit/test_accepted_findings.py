# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What may be accepted, and for how long."""

from __future__ import annotations

import datetime
import hashlib

import pytest
from auditing import gathered_facts as made

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import accepted_findings
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._oversight.audit.conftest import sound_host

_KEY = made.new_key()
_TODAY = made.NOW.date()
_ITEM = {"id": "KL003", "reason": "ticket 4711", "expires": "2027-01-01"}


@pytest.mark.parametrize(
    "place", ["*", "**", "/*", "//*", "?*", "*.key", "[!x]*", "/[a-z]*", "/s*", "/s?v/*", "/*/x.key", "r*", "pkcs11:*"]
)
def test_a_place_that_fits_all_needs_a_host_or_a_key(place):
    with pytest.raises(OptionError, match=r"accepted\[0\]\.place"):
        accepted_findings.read_acceptances([{**_ITEM, "place": place}], _TODAY)
    with pytest.raises(OptionError, match=r"accepted\[0\]\.place"):
        accepted_findings.read_acceptances([{**_ITEM, "place": place, "host": ""}], _TODAY)
    for name in ("host", "key_id", "fingerprint"):
        assert accepted_findings.read_acceptances([{**_ITEM, "place": place, name: "x"}], _TODAY)


@pytest.mark.parametrize("place", ["/srv/*", "/s/*", "/etc/x.key", "records/*", "pkcs11:token=ops;*"])
def test_a_place_with_a_folder_is_narrow_enough(place):
    assert accepted_findings.read_acceptances([{**_ITEM, "place": place}], _TODAY)[0].place == place


def _fingerprints(audit, *hosts):
    rows = audit({f"web{number}": host for number, host in enumerate(hosts)})["audit"]["findings"]
    return {row["id"]: row["fingerprint"] for row in rows}


@pytest.mark.parametrize(
    ("kind", "first", "second"),
    [
        ("KL003", {"mode": "0640"}, {"mode": "0666"}),
        ("KL003", {"mode": "0640", "owner": "root"}, {"mode": "0640", "owner": "mallory"}),
        ("KL004", {"owner": "4711"}, {"owner": "4712"}),
    ],
)
def test_what_got_worse_is_another_finding(audit, kind, first, second):
    def of(changed):
        host = made.Host()
        host.key("/k", _KEY, **changed)
        return _fingerprints(audit, host)[kind]

    assert of(first) == of(first) != of(second)


def test_a_further_copy_is_another_finding(audit):
    pair, further = made.Host(), made.Host()
    for host, places in ((pair, ("/a", "/b")), (further, ("/stolen",))):
        for place in places:
            host.key(place, _KEY)
    fingerprint = _fingerprints(audit, pair)["KL009"]
    assert fingerprint != _fingerprints(audit, pair, further)["KL009"]
    assert fingerprint == _fingerprints(audit, pair)["KL009"]


def test_nothing_is_accepted_for_longer_than_a_year():
    last = _TODAY + datetime.timedelta(days=366)
    assert (
        accepted_findings.read_acceptances([{**_ITEM, "host": "h", "expires": last.isoformat()}], _TODAY)[0].expires
        == last
    )
    for late in (last + datetime.timedelta(days=1), datetime.date.max):
        with pytest.raises(OptionError, match="at most one year"):
            accepted_findings.read_acceptances([{**_ITEM, "host": "h", "expires": late.isoformat()}], _TODAY)


def test_accepted_findings_do_not_count_until_they_are_over(audit):
    host = sound_host()
    host.key("/srv/app/a.key", usage="signature", mode="0644")
    item = {"id": "readable-by-others", "host": "web1", "place": "/srv/app/*", "reason": "ticket 4711"}
    other = {"id": "KL001", "host": "web9", "reason": "gone", "expires": "2027-01-01"}
    result = audit({"web1": host}, accepted=[{**item, "expires": "2026-11-22"}, other], fail_at="high")
    findings = {row["id"]: row for row in result["audit"]["findings"]}
    assert findings["KL003"]["accepted"] == {"reason": "ticket 4711", "expires": "2026-11-22"} and not result["reached"]
    assert result["audit"]["unused_acceptances"] == ["KL001: gone"]
    assert (result["audit"]["summary"]["findings"]["high"], result["audit"]["summary"]["accepted"]) == (0, 1)
    result = audit({"web1": host}, accepted=[{**item, "expires": "2026-11-21"}], fail_at="high")
    findings = {row["id"]: row for row in result["audit"]["findings"]}
    assert findings["KL003"]["accepted"] is None and result["reached"]
    assert "accepted until 2026-11-21: ticket 4711" in findings["KL003"]["detail"]


def test_fingerprints_stay(audit):
    host = sound_host()
    host.key("/a", usage="signature", mode="0644")
    first, second = (audit({"web1": host})["audit"]["findings"] for dummy in range(2))
    assert [row["fingerprint"] for row in first] == [row["fingerprint"] for row in second]
    assert len({row["fingerprint"] for row in first}) == len(first)


def test_fingerprint_does_not_depend_on_the_section_of_a_rule(audit) -> None:
    host = made.Host()
    host.key("/etc/tls.key", usage="authentication")
    rules = {"protection": ["token"]}
    rows = []
    for policy in ({"all_usages": rules}, {"usages": {"authentication": rules}}):
        rows += [row for row in audit({"web1": host}, policy=policy)["audit"]["findings"] if row["id"] == "KL023"]

    general, specific = rows
    assert general["detail"] == "The key is stored in a file. Rule all_usages.protection: allows token"
    subject = "usages.authentication.protection the key is stored in a file"
    released = hashlib.sha256("\0".join(["KL023", "web1", "/etc/tls.key", general["key_id"], subject]).encode())
    assert general["fingerprint"] == specific["fingerprint"] == released.hexdigest()[:20]
