# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run those checks of the playbook people that need no station, vault or secret."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base.formats import times
from ....module_utils._base.option_specs import SELF_SIGNED
from ..._ansible import validation
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import CheckContext
from ..._state.ledger.people import People
from ..people import help_desk, identities, key_entries, mail_domains, profiles, staff_columns, staff_list
from ..people.key_entries import KeyEntry
from .findings import Findings
from .public_values import has_gaps, is_gap

LIST = "keyops_people"
COLUMNS = "keyops_people_columns"
DOMAINS = mail_domains.VARIABLE
KEYS = "keyops_people_keys"
PASSWORDS_TO = "keyops_people_passwords_to"
PLAINTEXT_PAGES = "keyops_people_plaintext_pages"
PAGE_TEXT = "keyops_people_page_text"
PROFILE = profiles.VARIABLE

_PAGE_OPTIONS = {PASSWORDS_TO: {"type": "str"}, PLAINTEXT_PAGES: {"type": "bool", "default": False}}


@dataclass(repr=False)
class CheckedEntries:
    """The result for ``keyops_people_keys``: the entries, unless one is invalid or unknown, and their known issuers."""

    findings: Findings = field(default_factory=Findings)
    entries: list[KeyEntry] = field(default_factory=list)
    issuers: list[object] = field(default_factory=list)


def check_list(source: object, columns: object, hosts: Collection[str], domains: object = None) -> Findings:
    """Check ``keyops_people``, its mapping and its domains. ``hosts`` are the names of the inventory's hosts."""
    findings = Findings()
    if has_gaps([columns, domains]):
        return findings
    with findings.collect(LIST):
        own_domains = mail_domains.read(domains)
        if has_gaps(source):
            staff_columns.read_mapping(columns)
            return findings
        staff = staff_list.read(source, columns, own_domains)
        findings.mistakes += [mistake.message for mistake in staff.mistakes]
        findings.advice += staff.advice
        conflicts = identities.find_conflicts(staff.rows, People({}), hosts, times.now().date())
        for row in staff.rows:
            if row.normalized_id in conflicts:
                findings.mistakes.append(f"{LIST} (id {row.id}): {conflicts[row.normalized_id].message}")
    return findings


def check_pages(passwords_to: object, plaintext_pages: object) -> Findings:
    """Check the help desk's certificate, or the choice of plaintext pages."""
    findings = Findings()
    if has_gaps([passwords_to, plaintext_pages]):
        return findings
    options = {PASSWORDS_TO: passwords_to, PLAINTEXT_PAGES: plaintext_pages}
    given = {name: value for name, value in options.items() if value is not None}
    with findings.collect(LIST):
        params, findings.advice = validation.read(_PAGE_OPTIONS, given)
        help_desk.read_recipient(params[PASSWORDS_TO], params[PLAINTEXT_PAGES])
    return findings


def check_packaging(profile: object, page_text: object) -> Findings:
    """Check the list's default profile, and the firm's text for the pages."""
    findings = Findings()
    for read, value in ((profiles.read_default, profile), (help_desk.read_page_text, page_text)):
        if not has_gaps(value):
            with findings.collect(LIST):
                read(value)
    return findings


def check_entries(written: object, default_issuer: object, policy: object, playbook_dir: str) -> CheckedEntries:
    """Check the value of ``keyops_people_keys``. ``policy`` is valid, or None."""
    checked = CheckedEntries()
    known = [_replace_unknown_issuer(entry) for entry in written] if isinstance(written, list) else written
    if has_gaps(known):
        if not is_gap(known):
            checked.findings.unchecked.append(f"{KEYS}: its entries, because some of their values are unknown")
        return checked

    known_issuer = SELF_SIGNED if has_gaps(default_issuer) else default_issuer
    with checked.findings.collect(KEYS):
        checked.entries, checked.findings.advice = key_entries.read(known, known_issuer, policy)
    for entry in checked.entries:
        issuer = entry.options.get("issuer", known_issuer)
        if issuer == SELF_SIGNED:  # it has no settings, and may stand for an unknown issuer
            continue
        with checked.findings.collect(f"{KEYS}[{entry.position}]"):
            registry.load(issuer).check_settings(CheckContext(entry.usage, policy, playbook_dir))
            checked.issuers.append(issuer)
    return checked


def _replace_unknown_issuer(entry: Any) -> object:
    """Replace an entry's issuer if it cannot be fully evaluated, so that its other options can be checked."""
    if isinstance(entry, Mapping) and has_gaps(entry.get("issuer")):
        return {**entry, "issuer": SELF_SIGNED}
    return entry
