# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a CA's CRLs, write them to their directory, and check their URLs.

Each of the three is an entry function of the module revoked_certificates, and needs no secret of the CA.
_roles/routines/published_crls.py calls them in that order. No compromised host is contacted.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import FileMissing, KeyopsError, StateError
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.ca import ca_copy, ca_settings, crl_sets
from ....module_utils._protocol import revoked_certificates as protocol
from ....module_utils._protocol.common import MessageRow, TaskResult
from ..._ansible import run_files, run_notes
from ..._ansible.controller_task import ControllerTask
from ..._ansible.failures import Failure, FailureValues
from ..._state.ledger import certificate_standing, standing, unexpired_certificates
from ..._state.ledger.entries import served_crls
from ..._state.vault.contract import Vault
from .. import absent_cas, issuer_settings
from . import crl_checks, crl_download, publications
from .publications import ExpectedCrl, Publication

_Task = ControllerTask[protocol.Options, Vault | None]


class CaCrls(TypedDict):
    """The return values of ``read``."""

    #: The fields of each ``ExpectedCrl``.
    expected: list[dict[str, str]]
    #: The PEM certificates of the keys whose published CRLs these may replace.
    signers: list[str]


class Written(TypedDict):
    """The return values of ``write``."""

    #: The URLs whose files have changed, or would in check mode.
    changed_urls: list[str]
    #: By URL, why its file was not written.
    failures: dict[str, FailureValues]


class Checked(TypedDict):
    """The return values of ``check``."""

    found: list[MessageRow]


def read(publication: Publication, known: Mapping[str, object] | None, task: _Task) -> TaskResult:
    """Return the CRLs that a CA's URL must serve. For an offline CA that is absent, they are the vault's copies.

    Args:
        known: The copy that the CA has reported earlier in this run; empty if it was absent; None if it must be asked.
    """
    reported = _ask_ca(publication, task) if known is None else known
    if reported:
        copy = absent_cas.parse_copy(task.host, task.params, reported)
        expected = publications.list_expected(publication.url, copy)
        signers = [pair["certificate"] for pair in copy.crls]
    else:
        stored = absent_cas.read_copy(task.vault, task.host, task.params["key"]) if publication.is_offline else None
        expected = publications.list_expected(publication.url, stored) if stored and stored.is_offline else []
        # Any archiver can write that copy, so it must not replace the CRL of a key that it only claims as a former one.
        signers = [crl.certificate for crl in expected]
    return {"changed": False, **CaCrls(expected=[asdict(crl) for crl in expected], signers=signers)}


def _ask_ca(publication: Publication, task: _Task) -> object:
    """Return a CA's copy with its CRLs, or None if it is offline and absent, or does not exist yet."""
    try:
        with messages.hold():  # the step that signs reports on the CA's files
            if publication.ca_host:
                _require_trusted(task.vault, publication.ca_host)
                return task.call(protocol.COPY, None, offline=True).raw.get("ca_copy")
            params = issuer_settings.read_ca_options({**publication.ca, "offline": True}, task.playbook_dir)
            return ca_copy.build(params, ca_settings.load_ca(params))
    except KeyopsError as error:
        expected_errors = absent_cas.ERRORS if publication.is_offline else (FileMissing.__name__,)
        if Failure.of_error(error).error_class in expected_errors:
            return None
        raise


def write(publication: Publication, crls: CaCrls, task: _Task) -> TaskResult:
    """Write the CRLs to the directory on the task's host, and return a ``Written``."""
    _require_trusted(task.vault, publication.directory_host)
    expected = {crl.file_name: crl for crl in load_expected(crls)}
    request = protocol.PublicationRequest(
        directory=publication.directory,
        crls={name: crl.crl for name, crl in expected.items()},
        signers=crls["signers"],
        expired_serials=[],
    )
    rows = task.call(protocol.PUBLISH, request).results
    if task.vault and any(row["lost_serials"] for row in rows):
        request["expired_serials"] = _list_expired_serials(task.vault)
        if request["expired_serials"]:
            rows = [row for row in rows if row["changed"]] + task.call(protocol.PUBLISH, request).results

    written = Written(changed_urls=[], failures={})
    for name, crl in expected.items():
        own_rows = [row for row in rows if row["name"] == name]
        errors = [row["error"] for row in own_rows if row["error"]]
        if errors:
            written["failures"][crl.url] = Failure.of_row(errors[0]).dump()
        elif any(row["changed"] for row in own_rows):
            written["changed_urls"].append(crl.url)
            run_files.write(_name_silence(crl.url), None)  # an earlier answer is out of date
            verb = "would be" if task.check_mode else "was"
            task.show(f"The CRL {name} {verb} published in {publication.describe_directory()}.")
    return {"changed": bool(written["changed_urls"]), **written}


def _list_expired_serials(vault: Vault) -> list[str]:
    """Return the serial numbers of the revoked certificates that the vault shows to have expired."""
    revoked = certificate_standing.list_noted_as_revoked(vault)
    return [str(serial) for serial in unexpired_certificates.list_expired_serials(revoked)]


def _require_trusted(vault: Vault | None, host: str) -> None:
    if vault and host and standing.read_host(vault, host).is_compromised:
        raise StateError(f"{host} is compromised, so it was not contacted", Remedy("Rebuild it, or use another host"))


def check(publication: Publication, crls: CaCrls, written: Written, task: _Task) -> TaskResult:
    """Fetch each URL, note which CRL it serves, and return a ``Checked``."""
    found = []
    seen = {}
    for expected in load_expected(crls):
        if task.check_mode and expected.url in written["changed_urls"]:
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
            last_seen=served_crls.read(task.vault, expected.url) if served is None else None,
            write_failure=Failure.read(failure) if failure else None,
        )
        message = crl_checks.evaluate(facts)
        if message:
            found.append(message.dump())
    if not task.check_mode:
        served_crls.record(task.vault, seen)
    return {"changed": False, **Checked(found=found)}


def _fetch_once(url: str) -> tuple[bytes, str]:
    """Return the content at a URL, and else why there is none. All hosts of a run share one request."""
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


def load_expected(crls: CaCrls) -> Sequence[ExpectedCrl]:
    """Return the CRLs that ``read`` has described."""
    return [ExpectedCrl(**fields) for fields in crls["expected"]]
