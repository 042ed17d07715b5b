# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the CA certificates that vouch for those of people: the inventory's and the issuers', never the vault's.

A source that fails causes only a warning, because a file is usable without its root.
"""

from __future__ import annotations

from collections.abc import Mapping

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.messages import Message
from ....module_utils._pki.ca import trusted_cas
from ..._certificates import listed_roots
from ..._certificates.issuer_kinds import registry
from ..._lifecycle.trust import trust_lists
from .people_run import PeopleRun


def collect(run: PeopleRun) -> list[str]:
    """Return each certificate in PEM."""
    return list(dict.fromkeys([*_read_listed(run), *_ask_issuers(run)]))


def needs_declared_roots(run: PeopleRun) -> bool:
    """Return whether a file may follow, for which errands must first read roots (_roles/routines/people_roots.py)."""
    return has_unread_roots(run) and bool(run.list_unfinished())


def has_unread_roots(run: PeopleRun) -> bool:
    """Return whether the trusted roots include a declared CA that no errand has read yet."""
    return any(isinstance(entry, Mapping) for entry in trust_lists.to_list(run.settings.trusted_roots))


def _read_listed(run: PeopleRun) -> list[str]:
    roots = []
    for entry in trust_lists.to_list(run.settings.trusted_roots or []):
        if isinstance(entry, Mapping):
            continue
        try:
            roots += listed_roots.read_roots(entry)
        except KeyopsError as error:
            cause = f"{trust_lists.ROOTS}: people's files and pages lack one of its entries: {error.cause}"
            messages.report(Message("people-root-not-read", cause, error.remedy, place=trust_lists.ROOTS))
    return roots


def _ask_issuers(run: PeopleRun) -> list[str]:
    host = run.host
    asked = []
    certificates = []
    for entry in run.settings.entries.values():
        issuer = entry.get_issuer(run.settings.issuer)
        if issuer in asked:
            continue
        asked.append(issuer)
        try:
            certificates += trusted_cas.load(registry.load(issuer).fetch_ca_certificates(host.playbook_dir, host.vault))
        except KeyopsError as error:
            cause = f"{entry.name}: the issuer has not supplied its root for people's pages: {error.cause}"
            messages.report(Message("people-root-not-read", cause, error.remedy, place=entry.name))
    return [trusted_cas.encode(certificate) for certificate in certificates]
