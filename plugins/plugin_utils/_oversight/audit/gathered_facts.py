# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the surveys of all hosts for the audit, and link each key to its certificates on other hosts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ....module_utils._base.errors import FileError
from ..._ansible import spool
from ..._items.declarations import Declaration
from ..host_survey import host_rows, reading
from ..host_survey.survey import Extent, HostSurvey, NotSearched, ObservedCertificate, ObservedKey

#: The most certificates from other hosts that are attached to one key.
_MAX_REMOTE_CERTIFICATES = 100
#: The most distinct algorithms that one host may report.
_MAX_ALGORITHMS = 32


def read_hosts(gathered: Mapping[str, Any], declared: Mapping[str, Sequence[Declaration]]) -> tuple[HostSurvey, ...]:
    """Parse and sanitize each host's result of the module private_key_info, and return the hosts sorted by name.

    Args:
        gathered: By inventory name, the result of private_key_info, which may be None or a failure. Rows that were
            spooled to disk are loaded for one host at a time.
        declared: By inventory name, the host's configured private keys (the variable ``keyops_keys``).
    """
    hosts = []
    for name in sorted(gathered):
        hosts.append(_load_host(str(name), gathered[name], declared.get(name, ())))
    return _link_certificates_across_hosts(hosts)


def _link_certificates_across_hosts(hosts: Sequence[HostSurvey]) -> tuple[HostSurvey, ...]:
    """Return copies of the hosts in which each key also lists its certificates on other hosts."""
    certificates_by_key: dict[str, list[ObservedCertificate]] = {}
    for host in hosts:
        for certificate in host.certificates:
            certificates_by_key.setdefault(certificate.key_id, []).append(certificate)

    completed = []
    for host in hosts:
        keys = tuple(_attach_remote_certificates(key, certificates_by_key) for key in host.keys)
        completed.append(replace(host, keys=keys))
    return tuple(completed)


def _attach_remote_certificates[KeyT: ObservedKey](
    key: KeyT, certificates_by_key: Mapping[str, Sequence[ObservedCertificate]]
) -> KeyT:
    """Return the key with its certificates from other hosts attached, without duplicates."""
    if not key.key_id:
        return key
    certificates = certificates_by_key.get(key.key_id, ())
    if all(certificate.host == key.host for certificate in certificates):
        return key

    # The same certificate may be stored on many hosts. In reverse order, the first copy replaces the others.
    local_contents = {_identify_content(certificate) for certificate in key.certificates}
    remote = {}
    for certificate in reversed(certificates):
        if certificate.host == key.host:
            continue
        content = _identify_content(certificate)
        if content not in local_contents:
            remote[content] = certificate

    ordered = sorted(remote.values(), key=lambda certificate: (certificate.host, certificate.source))
    return replace(key, remote_certificates=tuple(ordered[:_MAX_REMOTE_CERTIFICATES]))


def _identify_content(certificate: ObservedCertificate) -> tuple[object, ...]:
    """Return a hashable value that is equal for all copies of a certificate."""
    if certificate.der:
        return (certificate.der,)
    return (
        certificate.kind,
        certificate.subject,
        certificate.not_before,
        certificate.not_after,
        certificate.key_usage,
        certificate.extended_key_usage,
    )


def _load_host(name: str, result: Any, declared: Sequence[Declaration]) -> HostSurvey:
    """Parse one host's result of the module private_key_info, first loading any part that was moved to disk."""
    try:
        result = spool.take(result)
    except FileError as error:
        return HostSurvey.without_answer(name, str(error))
    return _limit_algorithms(reading.read_host(name, result, declared))


def _limit_algorithms(host: HostSurvey) -> HostSurvey:
    """Return the survey with the algorithm of keys set to ``unknown`` once the host has reported too many others.

    Such keys count as malformed. Each algorithm becomes a time series in the metrics and a filter choice in the report,
    so their number is bounded.
    """
    reader = host_rows.RowReader({})
    accepted: set[str | None] = set()
    keys = []
    for key in host.keys:
        if len(accepted) < _MAX_ALGORITHMS:
            accepted.add(key.algorithm)
        if key.algorithm in accepted:
            keys.append(key)
        else:
            keys.append(replace(key, algorithm=host_rows.UNKNOWN))
            reader.malformed_count += 1
    if not reader.problem:
        return host
    malformed = () if host.problem else (NotSearched(Extent.HOST, reader.problem),)
    return replace(host, keys=tuple(keys), not_searched=(*malformed, *host.not_searched))
