# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the hosts that the vault knows and the inventory lacks, until they are retired or all they had has expired.

Such a host may be in service: a job slice, or another inventory with the same vault, looks exactly like a departure.
So it fails no run, is no next step, and its name is never put into a command.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._protocol.archive_status import UnlistedHostRow
from ..._ansible import named_hosts
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import holdings
from ..._state.vault.contract import Vault

ADVICE = (
    "They may be in service in another job slice or inventory, or under a new name. Only for hosts that no longer "
    "exist, run retire_host with the whole inventory and keyops_host_is_gone=true, which revokes their certificates"
)
_MAX_NAMED_HOSTS = 10


def read_rows(vault: Vault, survey: Survey, hosts: Collection[str]) -> list[UnlistedHostRow]:
    """Return these hosts, sorted by name. ``hosts`` are all those of the inventory, whatever ``--limit`` selects."""
    archived: Counter[str] = Counter()
    for assessed in survey.keys.values():
        if assessed.key.is_host_missing(hosts) and not assessed.is_written_off:
            archived[assessed.key.revisions[-1].host] += 1

    claims_by_host = holdings.find_unlisted(vault, hosts)
    now = times.format_time(times.now())
    rows = []
    for host in sorted({*archived, *claims_by_host}):
        claims = claims_by_host.get(host, holdings.UnlistedHost())
        expiries = [expiry for expiry in _iterate_expiries(claims) if expiry >= now]
        if named_hosts.is_controller(host) or not (archived[host] or expiries or claims.uncertified_key_count):
            continue
        row = UnlistedHostRow(
            host=host,
            archived_key_count=archived[host],
            uncertified_key_count=claims.uncertified_key_count,
            certificate_count=len(expiries),
            expires=max(expiries, default=None),
        )
        rows.append(row)
    return rows


def _iterate_expiries(claims: holdings.UnlistedHost) -> Iterator[str]:
    for certificate in claims.certificates:
        try:
            description = describe.describe_certificate(certificate_reading.read_tolerantly(certificate.der, ""))
        except FormatError:
            continue  # no client would accept it either
        if description["not_after"]:
            yield description["not_after"]


def format_row(row: UnlistedHostRow) -> str:
    """Return a line with a host's name and what the vault has of it."""
    parts = []
    if row["archived_key_count"]:
        parts.append(f"{row['archived_key_count']} archived key(s)")
    if row["expires"]:
        parts.append(f"{row['certificate_count']} certificate(s) until {row['expires'][:10]}")
    if row["uncertified_key_count"]:
        parts.append(f"{row['uncertified_key_count']} signing key(s) without a certificate")
    return f"{row['host']}: {', '.join(parts)}"


def format_notes(rows: Sequence[UnlistedHostRow]) -> list[str]:
    """Return the audit's note about these hosts, if there are any."""
    if not rows:
        return []
    names = escape_controls(join_first([row["host"] for row in rows], _MAX_NAMED_HOSTS))
    return [f"hosts that the vault knows and this inventory lacks (the playbook status lists all): {names}. {ADVICE}"]
