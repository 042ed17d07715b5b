# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Outside the stores, code asks for a key's kind only where a stored format or a documented result differs (ADR 0036).

Elsewhere, use a capability or a method of ``KeyLocation``, or move the code into the kind's directory in ``_stores/``.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SEARCHED = ("plugins", "agent/keyops_agent", "roles", "playbooks")
STORES = ("plugins/module_utils/_stores/", "plugins/module_utils/_pki/tokens/", "plugins/module_utils/_base/locations/")

SUBJECT = r"(format|container|value|storage|protection|kind|name)"
KIND_NAME = r"[\"'](age|token|file|pkcs12)[\"']"

#: The ways to ask whether a key is a file, a token object, an age identity or a keystore, with an example of each.
KIND_TESTS = {
    r"(?<!def )\bis_(token|identity|keystore|pkcs12)[(,]": "if age_locations.is_identity(key):",
    r"\b(FILE|TOKEN|AGE)\.matches\b": "if TOKEN.matches(key):",
    r" (is|is not|[=!]=|in) \(?(FILE|TOKEN|AGE)\b(?!\.)": "if location.kind is not TOKEN:",
    rf"{SUBJECT}\W*(lower\(\))? ([=!]=|in|not in) \(?{KIND_NAME}": 'if item["format"] == "age":',
    rf"map\('lower'\) \| select\('eq', {KIND_NAME}": "formats | map('lower') | select('eq', 'token')",
    rf"{SUBJECT}', '(eq|ne|equalto|[=!]=)', {KIND_NAME}": "exports | selectattr('format', 'eq', 'token')",
    r"[.\"]on_token\b(?!\":| =)|\buri is (not )?None": "if key.on_token:",
    r"(with\(|match\W+|\(\?i\))\W?pkcs11:|pkcs11:. (not )?in ": 'if key.startswith("pkcs11:"):',
    r"with\(age_locations\.FIRST": "if key.endswith(age_locations.FIRST):",
    r"match\W+A-Za-z0-9\]\+:": "when: key is match('[A-Za-z0-9]+:')",
}
KIND_TEST = re.compile("|".join(KIND_TESTS))
#: Each of those has one of these words. Searching for them first is much faster.
WORDS = re.compile(
    r"token\b|TOKEN|is_identity|is_keystore|pkcs1[12]|FILE|AGE|FIRST|age[\"']|file[\"']|uri is|match[('\"]"
)

EXPORT_FORMAT = "the option format of key_export names a token or a file format"

#: The files that may test a kind, each with the stored format or documented result that differs.
ALLOWED = {
    # Parsers of file contents, and of the locations that select a key in a file.
    "module_utils/_lifecycle/certification/certificate_files.py": "PKCS#12 encrypts certificates",
    "module_utils/_lifecycle/pkcs12/pkcs12_keys.py": "only a keystore has the location PATH#ALIAS",
    "module_utils/_lifecycle/archiving/keystore_passphrases.py": "only a keystore has the location PATH#ALIAS",
    "module_utils/_pki/discovery/age_identities.py": "parses identity files",
    "module_utils/_pki/discovery/key_decryption.py": "decrypts each file format",
    "module_utils/_base/formats/age_locations.py": "defines the stored locations PATH#age",
    "module_utils/_lifecycle/key_access/age_files.py": "parses identity files",
    "module_utils/_lifecycle/key_access/key_bundles.py": "reads and writes PEM or PKCS#12",
    "module_utils/_lifecycle/key_access/key_files.py": "the location PATH#age selects a line of an identity file",
    "module_utils/_lifecycle/key_access/key_reader.py": "reads PEM, PKCS#12 or an identity file",
    "module_utils/_tasks/key_certificate.py": "PKCS#12 encrypts certificates",
    "module_utils/_tasks/private_key_permissions.py": "identity files and TPM keys have another parser",
    "module_utils/_lifecycle/archiving/file_forms.py": "compares a file's content with the option format",
    # Other stored formats.
    "plugin_utils/_items/short_form.py": "an item with format: age has no certificate",
    "filter/recovery_places.py": "in a record, the name of a PKCS#12 file marks a copy",
    "module_utils/_lifecycle/recovery/recovered_files.py": "in a record, the name of a PKCS#12 file marks a copy",
    "module_utils/_pki/statements/request_statement.py": "in a signed request, only pkcs11: denotes a token",
    "plugin_utils/_custody/archive/age_identities.py": "records have the locations PATH#age; the result recipients",
    "plugin_utils/_lifecycle/declaration/requested_destinations.py": "the name of a PKCS#12 file needs a format",
    "plugin_utils/_state/ledger/location_notes.py": "in a record, the name of a PKCS#12 file marks a copy",
    "plugin_utils/_workflows/incidents/ending_keys.py": "in a record, the name of a PKCS#12 file marks a copy",
    "plugin_utils/_state/ledger/unfinished_incidents.py": "in a record, the name of a PKCS#12 file marks a copy",
    # Documented options and variables.
    "module_utils/_base/messages.py": "keyops_audit_accepted names a key on a token without the query of its URI",
    "filter/card_certificates.py": EXPORT_FORMAT,
    "filter/delivered_keys.py": EXPORT_FORMAT,
    "lookup/_has_token_keys.py": "only a key on a token needs the library that the role prepare installs",
    "filter/pkcs11_uri.py": "the example in the filter's documentation",
    "module_utils/_lifecycle/archiving/import_files.py": "key_import takes only PKCS#12 files",
    "module_utils/_lifecycle/export/export_options.py": EXPORT_FORMAT,
    "module_utils/_lifecycle/export/export_plan.py": EXPORT_FORMAT,
    "module_utils/_lifecycle/export/export_sources.py": EXPORT_FORMAT,
    "module_utils/_tasks/key_export.py": EXPORT_FORMAT,
    "plugin_utils/_certificates/acme/acme_account_key.py": "acme.account_key refuses a URI without quoting it",
    "plugin_utils/_policy/policy_evaluation.py": "the values of the policy's rule protection",
    "plugin_utils/_workflows/validation/inventory_mistakes.py": EXPORT_FORMAT,
    "plugin_utils/_tasks/key_export.py": "the value token of the policy's rule for exports",
    "plugin_utils/_tasks/key_recovery.py": "the option format: age",
    "plugin_utils/_custody/approvals/recovery_destinations.py": "the option format: age",
    "roles/deliver/tasks/finish.yml": EXPORT_FORMAT,
    "roles/recovery/tasks/requester.yml": "keyops_requester_key is generated only if it is a path",
    # Documented results, errors and findings.
    "action/applied_keys.py": "the fact keyops_age_recipients",
    "module_utils/_lifecycle/archiving/keys_to_archive.py": "the container pkcs12 marks a copy",
    "module_utils/_pki/usage/eligibility.py": "the error class SigningAttributeRefused",
    "plugin_utils/_oversight/audit/key_findings.py": "findings and their remedies depend on the file format",
    "plugin_utils/_oversight/audit/location_findings.py": "a finding for each identity that is missing from its file",
    "plugin_utils/_workflows/incidents/stolen_copies.py": "of a file's further keys, a play only removes identities",
    "plugin_utils/_workflows/incidents/retiring_keys.py": "the results name an identity, and no undeclared keystore",
    "plugin_utils/_oversight/report/report_page.html.j2": "the report's column Protection",
    "plugin_utils/_lifecycle/operations/archiving.py": "the result recipients",
    "plugin_utils/_lifecycle/rotation/switching.py": "shows the recipient of a new identity",
}


def has_kind_test(text: str) -> bool:
    return any(KIND_TEST.search(line) for line in text.splitlines() if WORDS.search(line))


@pytest.mark.parametrize("example", KIND_TESTS.values())
def test_each_way_to_test_a_kind_is_recognized(example: str) -> None:
    assert has_kind_test(example)


def test_only_the_listed_files_test_a_kind() -> None:
    assert all((ROOT / directory).is_dir() for directory in (*SEARCHED, *STORES))
    found = set()
    for directory in SEARCHED:
        for path in (ROOT / directory).rglob("*"):
            name = str(path.relative_to(ROOT))
            is_searched = path.suffix in (".py", ".yml", ".j2") and not name.startswith(STORES)
            if is_searched and has_kind_test(path.read_text()):
                found.add(name.removeprefix("plugins/"))
    assert found == set(ALLOWED)
