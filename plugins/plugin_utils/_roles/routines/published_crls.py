# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Publish the CRLs of issuers with a ``crl_url``, and check what their URLs serve. This is a routine's last step.

1. Wait until all hosts have finished, so that no CA signs a CRL afterwards.
2. Read each CA's CRLs. In an idle run, the renewal of its CRL has already returned them.
3. Write them to the issuer's ``crl_directory``, if it has one.
4. Fetch each URL, and report what is wrong (_certificates/published_crls/crl_checks.py).

No failure here fails a host. Without a ``crl_url``, nothing is called or awaited.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING

from ....module_utils._base.errors import OptionError
from ....module_utils._base.messages import Message
from ..._ansible import declared_cas, run_notes
from ..._ansible.failures import Failure
from ..._ansible.variable_scope import VariableScope
from ..._certificates.issuer_kinds.authority_issuer import AuthorityIssuer
from ..._certificates.published_crls import publications
from ..._certificates.published_crls.publications import Publication
from ..errands import calls, kinds, order
from ..errands.errand import Answer
from .run import Run, Ticket

if TYPE_CHECKING:
    from ..._certificates.published_crls.publishing import CaCrls, Written


class Claims:
    """The publications for which one host answers, so that the other hosts with the same issuer need not wait."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._scope = run.scope
        self._claimed: dict[str, Publication] = {}

    def claim(self, candidates: Sequence[Publication]) -> list[Publication]:
        """Claim those of the candidates that no other host covers, and return all that this host has claimed."""
        for publication in candidates:
            if publication.name not in self._claimed and self._run.remember(partial(self._is_needed, publication)):
                self._claimed[publication.name] = publication
        return list(self._claimed.values())

    def _is_needed(self, publication: Publication) -> bool:
        """Return True for the play's first host. A later batch needs its own if it may have had a CRL signed."""
        play = self._run.play
        of_play = f"publication {self._scope} {publication.name}"
        batch = play.variables["ansible_play_batch"] if play.lockstep else [play.host]
        of_batch = f"{of_play} {' '.join(batch)}"
        return (run_notes.claim(of_play) or self._run.has_changed) and run_notes.claim(of_batch)


def list_issuers_of_people(run: Run) -> list[object]:
    """Return the public settings of the issuers in ``keyops_people_keys``, for a run that is not ``people``."""
    scope = VariableScope(run.play.templar, run.play.variables)
    issuers: list[object] = []
    with contextlib.suppress(OptionError):  # only the job for people may have the variables, and it publishes too
        entries = scope.read_list("keyops_people_keys")
        for entry in entries if isinstance(entries, list) else ():
            issuer = scope.expand(entry.get("issuer"), "issuer") if isinstance(entry, Mapping) else None
            settings = declared_cas.expand_settings(scope, issuer) or {}
            public = {name: settings[name] for name in publications.SETTINGS if name in settings}
            issuers.append(declared_cas.build_issuer(scope.evaluate(public, "issuer")))
    return issuers


def maintain(
    run: Run, wanted: Iterable[Publication], vault: Mapping[str, object] | None = None, checks: bool = True
) -> list[Message]:
    """Take the numbered steps, and return the reported messages.

    Args:
        wanted: The publications of the host's issuers. Those of other CAs are added if the run has had a CRL signed.
        vault: The option ``vault``, if it is not the archiver's.
        checks: False leaves step 4 to a later routine of the run.
    """
    run.stage = order.PUBLICATION  # 1
    of_others = publications.list_distinct(run.remember(_claim_signed_crls))
    readings = [(publication, _send_reading(run, publication)) for publication in (*wanted, *of_others)]  # 2
    if not readings:
        return []
    run.wait()

    found = []
    readable = []
    for publication, reading in readings:
        crls = reading.answer.reply
        if reading.answer.failure:
            found.append(_explain_failure(publication, reading.answer.failure))
        elif crls and crls["expected"]:
            readable.append((publication, crls, _send_writing(run, publication, crls)))  # 3
    if readable:
        run.wait_for_round()  # also without an errand, because another host may write the file for the same URL

    for publication, crls, writing in readable if checks else ():  # 4
        found += _check(run, publication, crls, writing.answer if writing else Answer(), vault)
    run.report(*found)
    return found


def _claim_signed_crls() -> list[object]:
    """Return the issuers of the CRLs that errands to declared CAs have had signed, and that no host has claimed."""
    notes = sorted(run_notes.read(kinds.SIGNED_CRLS))
    return [json.loads(note)["issuer"] for note in notes if run_notes.claim(f"publication of {note}")]


def _send_reading(run: Run, publication: Publication) -> Ticket[CaCrls]:
    errand = kinds.ReadCrls(
        host=publication.ca_host,
        label=f"read the CRLs of {publication.ca['certificate']}",
        batch=f"read CRLs {run.scope} {publication.name}",
        publication=asdict(publication),
        crls_name=kinds.name_renewed_crls(run.scope, _compute_crl_id(publication)),
    )
    return run.send(errand)


def _compute_crl_id(publication: Publication) -> str:
    """Return the name under which crls.py asks the same CA to renew its CRL."""
    host = {"host": publication.ca_host} if publication.ca_host else {}
    return AuthorityIssuer({**publication.ca, **host}).compute_crl_id()


def _send_writing(run: Run, publication: Publication, crls: CaCrls) -> Ticket[Written] | None:
    if not publication.directory:
        return None
    errand = kinds.WriteCrls(
        host=publication.directory_host,
        label=f"publish CRLs in {publication.directory}",
        batch=f"write CRLs {run.scope} {publication.name}",
        publication=asdict(publication),
        crls=crls,
    )
    return run.send(errand)


def _check(
    run: Run,
    publication: Publication,
    crls: CaCrls,
    answer: Answer[Written],
    vault: Mapping[str, object] | None,
) -> list[Message]:
    """Return the messages about a publication's URLs. ``answer`` is that of step 3."""
    from ..._tasks import revoked_certificates  # not at the top: only one host of a run needs it

    failures = {crl["url"]: answer.failure.dump() for crl in crls["expected"]} if answer.failure else {}
    written: Written = answer.reply or {"changed_urls": [], "failures": failures}
    entry = partial(revoked_certificates.check_crls, publication, crls, written)
    settings = {**publication.ca, **(vault or {})}
    result = run.call(calls.CHECK_CRLS, calls.CrlOptions(), None if vault else "archiver", settings, entry)
    if result.failure:
        return [_explain_failure(publication, result.failure)]
    return [Message.load(row) for row in result.values["found"]]


def _explain_failure(publication: Publication, failure: Failure) -> Message:
    cause = f"It is unknown whether {publication.url} serves the current CRL: {failure.message}"
    return Message("unconfirmed-published-crl", cause, failure.remedy, place=publication.url)
