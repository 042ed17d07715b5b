# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the audit's JUnit XML with junitparser."""

from __future__ import annotations

import junitparser
import pytest
from auditing import report_data

from ansible_collections.keyops.lifecycle.plugins.filter.audit_report import audit_report


@pytest.fixture(scope="module")
def audit() -> dict:
    return report_data.build_outcome_and_history(hosts=4, keys=60)[0]


def read_suite(audit: dict) -> junitparser.TestSuite:
    """Parse the report, and check its stated counts against those of the parser."""
    (suite,) = junitparser.JUnitXml.fromstring(audit_report(audit, "junit").encode())
    stated = (suite.tests, suite.failures, suite.errors, suite.skipped)
    suite.update_statistics()
    assert stated == (suite.tests, suite.failures, suite.errors, suite.skipped)
    return suite


def test_each_finding_fails_unless_it_is_accepted(audit: dict) -> None:
    suite = read_suite(audit)

    assert (suite.tests, suite.skipped) == (len(audit["findings"]), 1)
    for case, finding in zip(suite, audit["findings"]):
        (result,) = case.result
        assert isinstance(result, junitparser.Skipped if finding["accepted"] else junitparser.Failure)
        assert finding["id"] in case.classname
        assert finding["place"] in case.name
        assert result.text.split("\n")[1:] == [finding["detail"], finding["remedy"]]


def test_audit_without_findings_has_one_passed_case(audit: dict) -> None:
    (case,) = read_suite({**audit, "findings": []})
    assert case.is_passed


def test_findings_with_one_fingerprint_have_different_names(audit: dict) -> None:
    suite = read_suite({**audit, "findings": audit["findings"][:1] * 3})
    assert len({case.name for case in suite}) == 3


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        *[(text, text) for text in report_data.HOSTILE],
        ("]]></failure>&amp; Jürgen", "]]></failure>&amp; Jürgen"),
        ("\x00\x1b[2J\r\n\u202e", r"\u0000\u001b[2J\u000d\u000a\u202e"),
        ("\udcff\ufffe\uffff", r"\udcff\ufffe\uffff"),
        ("[[ATTACHMENT|ci.env]]", r"[\u005bATTACHMENT|ci.env]]"),
        ("[[[ATTACHMENT|ci.env]]", r"[\u005b\u005bATTACHMENT|ci.env]]"),
    ],
    ids=ascii,
)
def test_text_from_hosts_stays_text(audit: dict, text: str, shown: str) -> None:
    finding = {**audit["findings"][0], "host": text, "place": text, "detail": text, "remedy": text, "accepted": None}
    accepted = {**finding, "accepted": {"reason": text, "expires": "2027-01-01"}}

    suite = read_suite({**audit, "findings": [finding, accepted], "notes": [text]})

    failed, skipped = suite
    assert failed.name.startswith(f"{shown}:{shown} ")
    assert failed.result[0].text.split("\n")[1:] == [shown, shown]
    assert skipped.result[0].message.endswith(shown)
    assert suite.child(junitparser.SystemOut).text == shown


def test_no_character_makes_the_xml_invalid(audit: dict) -> None:
    finding = {**audit["findings"][0], "place": "".join(map(chr, range(0x10010)))}
    assert read_suite({**audit, "findings": [finding]}).tests == 1
