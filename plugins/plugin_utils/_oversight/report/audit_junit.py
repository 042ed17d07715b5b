# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert the audit's findings to JUnit XML, which GitLab and Jenkins display as test results.

- Each finding is one test case: skipped if it is accepted, and otherwise failed.
- Every value passes through ``_escape``, so a host can add neither markup nor an attachment.
- No text from a host is in ``classname`` or the suite's name, from which CI systems derive paths of files.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from html import escape

from ....module_utils._base.formats import names
from ....module_utils._protocol.fleet_audit import FindingRow, Outcome

_SUITE = "keyops.audit"
#: Characters that XML 1.0 forbids in addition to control characters (section 2.2), and the second bracket of
#: ``[[ATTACHMENT|path]]``, with which a report tells GitLab and Jenkins to publish a file.
_UNSAFE = re.compile(r"[\ud800-\udfff\ufffe\uffff]|(?<=\[)\[")


def stream_junit(audit: Outcome) -> Iterator[str]:
    """Yield the text of the JUnit report for an audit, one test case at a time."""
    findings = audit["findings"]
    skipped = sum(row["accepted"] is not None for row in findings)
    counts = f'tests="{len(findings) or 1}" failures="{len(findings) - skipped}" errors="0" skipped="{skipped}"'

    yield '<?xml version="1.0" encoding="UTF-8"?>\n'
    yield f"<testsuites {counts}>\n"
    yield f'<testsuite name="{_SUITE}" timestamp="{_escape(audit["time"])}" {counts}>\n'
    for row, name in zip(findings, _name_test_cases(findings)):
        yield _render_test_case(row, name)
    if not findings:  # Jenkins fails a build whose report has no test case.
        yield f'<testcase classname="{_SUITE}" name="No findings"/>\n'
    yield f"<system-out>{_escape_lines(audit['notes'])}</system-out>\n"
    yield "</testsuite>\n</testsuites>\n"


def _name_test_cases(findings: Iterable[FindingRow]) -> Iterator[str]:
    """Yield a name for each finding. Names are unique, because GitLab shows only one test case of each name."""
    occurrences: Counter[str] = Counter()
    for row in findings:
        location = row["host"] or "vault"
        if row["place"]:
            location += f":{row['place']}"
        name = f"{location} ({row['fingerprint']})"

        occurrences[row["fingerprint"]] += 1
        number = occurrences[row["fingerprint"]]
        yield name if number == 1 else f"{name} {number}"


def _render_test_case(row: FindingRow, name: str) -> str:
    """Render a finding as a ``testcase`` element with its details and remedy."""
    summary = f"{row['severity']}: {row['title']}"
    text = _escape_lines([summary, row["detail"], row["remedy"]])

    acceptance = row["accepted"]
    if acceptance:
        reason = f"Accepted until {acceptance['expires']}: {acceptance['reason']}"
        result = f'<skipped message="{_escape(reason)}">{text}</skipped>'
    else:
        result = f'<failure type="{_escape(row["severity"])}" message="{_escape(summary)}">{text}</failure>'

    class_name = f"{_SUITE}.{row['id']}-{row['slug']}"
    return f'<testcase classname="{_escape(class_name)}" name="{_escape(name)}">{result}</testcase>\n'


def _escape_lines(lines: Iterable[str]) -> str:
    return "\n".join(_escape(line) for line in lines)


def _escape(text: str) -> str:
    """Escape text for an XML attribute or element. Unsafe characters become visible Unicode escapes."""
    printable = names.escape_controls(text)
    safe = _UNSAFE.sub(lambda match: f"\\u{ord(match[0]):04x}", printable)
    return escape(safe)
