# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a key may go to its issuer: the issuer supports its type, and the host has proven possession.

ML-KEM, X25519 and X448 keys cannot sign, so anyone can write a CSR for them. Before each order, the controller
challenges the public key of the very CSR that the CA will get. The key's archive record would not do instead: it shows
that some host once had the key, not that this one has it.

An RSA or EC key with an unsigned CSR is challenged too. There the host may skip the challenge, because some cards
cannot answer one, and a task need not have the PIN.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ...module_utils._base import remedies
from ...module_utils._base.algorithms import cannot_sign
from ...module_utils._base.errors import FormatError, KeyopsError, OptionError, PossessionNotProven
from ...module_utils._base.formats import canonical
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.keys import possession
from ...module_utils._pki.usage import csr_profiles
from ...module_utils._protocol.key_certificate import PROVE, ProofRequest, ProofRow
from .._ansible.host_reply import CallStep, explain_malformed_reply
from .certificate_plans import CertificatePlan
from .current_certificates import PredictedKey
from .issuer_kinds import registry
from .issuer_kinds.issuer import SubjectKey
from .issuing import IssuerReply


def check_supported(plan: CertificatePlan, predicted: PredictedKey | None) -> None:
    """Raise a KeyopsError if the plan needs an issuer that cannot certify its key."""
    if not plan.needs_issuer:
        return
    issuer = registry.load(plan.issuer)
    if plan.csr:
        issuer.check_subject_key(plan.csr.key)
    elif predicted:
        issuer.check_subject_key(SubjectKey(predicted.algorithm or "", predicted.has_statement))

    key = plan.item["key"]
    can_answer = bool(key and KeyLocation.parse(key).capabilities.can_answer_challenges)
    if plan.csr and cannot_sign(plan.csr.key.algorithm) and _needs_challenge(plan) and not can_answer:
        raise OptionError("key: a key that cannot sign its CSR must answer a challenge; give the path of its key file")


def verify_possession(plans: Sequence[CertificatePlan], call: CallStep) -> list[CertificatePlan]:
    """Challenge the keys that need it in one host call; return the plans, with a failed reply for each unproven key."""
    requests = []
    expected_answers = {}
    problems = {}
    may_skip = set()
    for plan in plans:
        if plan.csr is None or not _needs_challenge(plan):
            continue
        path = plan.item["certificate"]
        key_id = plan.csr.content.key_id
        if not cannot_sign(plan.csr.key.algorithm):
            may_skip.add(path)
        try:
            public_key = csr_profiles.read_public_key(csr_profiles.load(plan.csr.pem.encode()))
            challenge, expected_answers[path] = possession.generate_challenge(public_key, key_id)
            requests.append(ProofRequest(path=path, key_id=key_id, challenge=challenge))
        except KeyopsError as error:
            problems[path] = PossessionNotProven(error.cause, error.remedy)

    skipped = {}
    for request, row in zip(requests, _fetch_answers(requests, call)):
        if row["is_skipped"] and request["path"] in may_skip:
            skipped[request["path"]] = describe.escape_for_display(row["problem"])
            continue
        try:
            possession.check_answer(expected_answers[request["path"]], row["answer"])
        except PossessionNotProven:
            cause = describe.escape_for_display(row["problem"]) or "its answer is wrong"
            problems[request["path"]] = PossessionNotProven(cause, remedies.read(row))
    plans = [_add_advice(plan, skipped.get(plan.item["certificate"])) for plan in plans]
    return [_add_problem(plan, problems.get(plan.item["certificate"])) for plan in plans]


def _needs_challenge(plan: CertificatePlan) -> bool:
    if plan.csr is None or not plan.needs_issuer:
        return False
    key = plan.csr.key
    lacks_signature = cannot_sign(key.algorithm) or (key.is_unsigned and bool(plan.item["key"]))
    return lacks_signature and registry.load(plan.issuer).relies_on_challenge


def _fetch_answers(requests: list[ProofRequest], call: CallStep) -> Sequence[ProofRow]:
    """Return exactly one row of the host for each challenge."""
    if not requests:
        return []
    rows = call(PROVE, requests).results
    with explain_malformed_reply("its proofs of possession"):
        for row in rows:
            canonical.check_fields(row, {"answer": str, "problem": str, "remedies": list, "is_skipped": bool}, "a row")
        if len(rows) != len(requests):
            raise FormatError("the rows do not match the challenges")
    return rows


def _add_advice(plan: CertificatePlan, reason: str | None) -> CertificatePlan:
    if not reason:
        return plan
    cause = f"{plan.item['path']} is unsigned, and is certified without proof of possession: {reason}"
    return plan.add_advice(Message("possession-not-challenged", cause, place=plan.item["key"] or plan.item["path"]))


def _add_problem(plan: CertificatePlan, problem: PossessionNotProven | None) -> CertificatePlan:
    if problem is None:
        return plan
    message = (
        f"the host has not proven possession of the key in {plan.item['path']} ({problem}). Correct key or passphrase, "
        "or create the CSR again with csr"
    )
    return replace(plan, reply=IssuerReply(error=message, error_class=type(problem).__name__, remedy=problem.remedy))
