# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Have a CA's CRLs written to their directory, and gather the facts about their URLs.

Neither needs a secret of the CA. No compromised host is contacted.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import asdict
from typing import TypedDict

from ....module_utils._base.errors import StateError
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.ca import crl_sets
from ....module_utils._protocol import revoked_certificates as protocol
from ....module_utils._protocol.common import MessageRow
from ..._ansible import run_files, run_notes
from ..._ansible.failures import Failure, FailureValues
from ..._state.ledger import known_cas, standing
from ..._state.ledger.entries import served_crls
from ..._state.ledger.entries.ca_copies import CaCopy
from ..._state.vault.contract import Vault
from .. import revocation_notes
from . import crl_checks, publications
from .publications import ExpectedCrl, Publication

#: Runs the step ``PUBLISH`` on the directory's host.
Send = Callable[[protocol.PublicationRequest], Sequence[protocol.PublishedRow]]


class CaCrls(TypedDict):
    """The CRLs that belong at the URLs of one publication."""

    #: The fields of each ``ExpectedCrl``.
    expected: list[dict[str, str]]
    #: The PEM certificates of the keys whose published CRLs these may replace.
    signers: list[str]


class Written(TypedDict):
    """What has happened to their files."""

    #: The URLs whose files have changed, or would in check mode.
    changed_urls: list[str]
    #: By URL, why its file was not written.
    failures: dict[str, FailureValues]


class Checked(TypedDict):
    """The messages about their URLs."""

    found: list[MessageRow]


def describe_reported(publication: Publication, copy: CaCopy) -> CaCrls:
    """Return the CRLs that a URL must serve, from the copy that its CA has reported in this run."""
    expected = publications.list_expected(publication.url, copy)
    return CaCrls(expected=[asdict(crl) for crl in expected], signers=[pair["certificate"] for pair in copy.crls])


def describe_stored(publication: Publication, copy: CaCopy | None) -> CaCrls:
    """Return the same from the vault's copy of an absent CA. It has CRLs only if the CA is offline."""
    if not (publication.is_offline and copy and copy.is_offline):
        return CaCrls(expected=[], signers=[])
    expected = publications.list_expected(publication.url, copy)
    # Any archiver can write that copy, so it must not replace the CRL of a key that it only claims as a former one.
    return CaCrls(expected=[asdict(crl) for crl in expected], signers=[crl.certificate for crl in expected])


def write(publication: Publication, crls: CaCrls, vault: Vault | None, send: Send) -> Written:
    """Write the CRLs to their directory. The vault's revocations are read only if a file would lose one."""
    require_trusted(vault, publication.directory_host)
    expected = {crl.file_name: crl for crl in _load_expected(crls)}
    request = protocol.PublicationRequest(
        directory=publication.directory,
        crls={name: crl.crl for name, crl in expected.items()},
        signers=crls["signers"],
        expired_serials=[],
    )
    rows = send(request)
    if vault and any(row["lost_serials"] for row in rows):
        request["expired_serials"] = revocation_notes.list_expired_serials(vault)
        if request["expired_serials"]:
            rows = [*(row for row in rows if row["changed"]), *send(request)]

    written = Written(changed_urls=[], failures={})
    for name, crl in expected.items():
        own_rows = [row for row in rows if row["name"] == name]
        errors = [row["error"] for row in own_rows if row["error"]]
        if errors:
            written["failures"][crl.url] = Failure.of_row(errors[0]).dump()
        elif any(row["changed"] for row in own_rows):
            written["changed_urls"].append(crl.url)
            run_files.write(_name_silence(crl.url), None)  # an earlier answer is out of date
    return written


def require_trusted(vault: Vault | None, host: str) -> None:
    """Raise StateError for a compromised host. An empty name is the controller."""
    if vault and host and standing.read_host(vault, host).is_compromised:
        raise StateError(f"{host} is compromised, so it was not contacted", Remedy("Rebuild it, or use another host"))


def check(publication: Publication, crls: CaCrls, written: Written, vault: Vault | None, check_mode: bool) -> Checked:
    """Fetch each URL, note which CRL it serves, and return what is wrong."""
    found = []
    seen = {}
    for expected in _load_expected(crls):
        if check_mode and expected.url in written["changed_urls"]:
            continue  # a real run would have replaced what is there
        content, silence = _fetch_once(expected.url)
        served = crl_checks.authenticate(content, expected)
        if served is not None:
            seen[expected.url] = crl_sets.read_dates(served)
        failure = written["failures"].get(expected.url)
        facts = crl_checks.Facts(
            publication=publication,
            expected=expected,
            served=served,
            silence=silence or "the CA has not signed its answer",
            last_seen=known_cas.find_last_served(vault, expected.url) if served is None else None,
            write_failure=Failure.read(failure) if failure else None,
        )
        message = crl_checks.evaluate(facts)
        if message:
            found.append(message.dump())
    if not check_mode:
        served_crls.record(vault, seen)
    return Checked(found=found)


def _fetch_once(url: str) -> tuple[bytes, str]:
    """Return the content at a URL, and else why there is none. All hosts of a run share one request."""
    from . import crl_download  # not at the top: few tasks need urllib

    content_name = f"content of {url}"
    with run_notes.lock(content_name):
        silence: str | None = run_files.read(_name_silence(url))
        if silence is not None:
            return run_files.read_bytes(content_name) or b"", silence
        try:
            content, silence = crl_download.download(url), ""
        except crl_download.NoAnswer as error:
            content, silence = b"", str(error)
        run_files.write_bytes(content_name, content)
        run_files.write(_name_silence(url), silence)
    return content, silence


def _name_silence(url: str) -> str:
    """Return the name of the run's file with the reason for a missing answer. It is None until the URL is fetched."""
    return f"silence of {url}"


def _load_expected(crls: CaCrls) -> Sequence[ExpectedCrl]:
    return [ExpectedCrl(**fields) for fields in crls["expected"]]
