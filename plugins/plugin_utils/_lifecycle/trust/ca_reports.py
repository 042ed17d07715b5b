# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask a CA for its certificates and CRLs, on behalf of all its members."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import FileMissing, KeyopsError, StateError
from ....module_utils._base.formats import times
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY, choose
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.ca import crl_sets, trusted_cas
from ....module_utils._protocol.common import ErrorRow, TaskResult
from ..._ansible.ca_inventory import InventoryCa
from ..._ansible.failures import Failure
from ..._certificates import absent_cas, ca_lineages, new_ca_keys
from ..._state.ledger import known_cas, standing
from ..._state.ledger.entries import ca_copies
from ..._state.ledger.entries.ca_copies import CaCopy
from ..._state.vault.contract import Vault


@dataclass
class CaReport:
    """What a run knows of one CA.

    Attributes:
        chains: In PEM, the certificate and chain of its current key, and then of each unbanned former key or name.
        crls: The CRLs of those keys, unless they are banned.
        is_stored: Whether this is the vault's copy, which any archiver could have written.
        is_excluded: Whether it was not asked, because its host is compromised or retired.
        is_predicted: Whether only check mode has left its certificate or its first CRL missing.
        is_changing: Whether check mode predicts a new CRL.
        problem: Why its certificate or its current key's CRL is missing.
    """

    chains: list[str] = field(default_factory=list)
    crls: list[str] = field(default_factory=list)
    banned: list[str] = field(default_factory=list)
    is_stored: bool = False
    is_excluded: bool = False
    is_predicted: bool = False
    is_changing: bool = False
    problem: ErrorRow | None = None

    @property
    def has_expired_crl(self) -> bool:
        """Whether its current key's CRL has expired, and is not about to be renewed."""
        return bool(self.crls) and not self.is_changing and _has_expired(self.crls[0])


@dataclass(frozen=True)
class Visit:
    """The access to one CA. ``read`` returns its files, and ``renew`` signs its missing or due CRLs."""

    ca: InventoryCa
    vault: Vault | None
    check_mode: bool
    read: Callable[[], CaCopy]
    renew: Callable[[], TaskResult] | None
    #: The run's inventory sources, for printed commands.
    inventory: Sequence[str]


def load(reported: Mapping[str, Any]) -> CaReport:
    """Return the ``report`` in a result of ``gather``, which another process has built."""
    return CaReport(**reported)


def gather(visit: Visit) -> TaskResult:
    """Ask a CA, and return a result with its ``report``. Each member reports a problem for itself."""
    result: TaskResult = {"changed": False, "results": []}
    ca = visit.ca
    if visit.vault and ca.host and standing.find_out_of_service(visit.vault, [ca.host]):
        excluded = StateError("its host is compromised or retired", Remedy("replace that CA in the inventory"))
        report = CaReport(is_excluded=True, problem=excluded.build_row())
        messages.report(
            Message("excluded-ca-host", f"Members get nothing from {ca.describe()}: {excluded.cause}", excluded.remedy)
        )
    else:
        try:
            report = _ask(visit, result)
        except KeyopsError as error:
            report = _report_absence(visit, Failure.of_error(error).build_row())
    if not report.is_stored:
        _announce_keys(ca, report)
    result["report"] = asdict(report)
    return result


def list_identifiers(copy: CaCopy) -> set[str]:
    """Return the key identifiers of a CA's current key, and of the former keys that renew their CRLs."""
    return {copy.id, *(crl["id"] for crl in copy.former)}


def _announce_keys(ca: InventoryCa, report: CaReport) -> None:
    """Note a CA's keys for the comparison of replacements, under each name that a list of roots may give it."""
    identifiers = [trusted_cas.read_identifier(trusted_cas.load([chain])[0]) for chain in report.chains]
    for host in filter(None, {ca.host, ca.item_host}):
        for path in ca.certificates:
            ca_lineages.announce_keys(ca_lineages.name_ca(host, path), identifiers)


def _ask(visit: Visit, result: TaskResult) -> CaReport:
    """Return the report of a CA after its CRLs are renewed, and add the changes to ``result``."""
    copy = visit.read()
    report = _build_report(copy, visit)
    if visit.renew is None or _read_key_id(copy.certificate) in report.banned:
        return report
    found: list[Message] = []
    try:
        if not copy.next_update:
            require_first_crl(copy, visit.vault)
        # The records of a key that this run has generated cannot have been lost.
        with messages.hold() as found:
            renewed = visit.renew()
    except KeyopsError as error:
        messages.report(*found)
        if copy.next_update:
            messages.report(_explain_unrenewed(visit, copy, error))
        else:
            report.problem = Failure.of_error(error).build_row()
        return report

    result["changed"] = bool(renewed.get("changed"))
    if copy.next_update or not new_ca_keys.is_new(_read_key_id(copy.certificate)):
        messages.report(*found)
    if visit.check_mode:
        report.is_changing = result["changed"]
    elif result["changed"]:
        report = _build_report(visit.read(), visit)
    return report


def _explain_unrenewed(visit: Visit, copy: CaCopy, error: KeyopsError) -> Message:
    """Return why members keep a CA's last CRL. For an offline CA, that is the message which its other users get."""
    if visit.ca.options.get("offline") and Failure.of_error(error).error_class in absent_cas.KEY_ERRORS:
        copy = known_cas.drop_banned(visit.vault, copy)
        if absent_cas.is_due(copy):
            return absent_cas.describe_need(copy, visit.inventory)
    cause = f"The CRL of {visit.ca.describe()} was not renewed: {error.cause}"
    return Message("unrenewed-trusted-crl", cause, error.remedy, place=visit.ca.options["key"])


def require_first_crl(copy: CaCopy, vault: Vault | None) -> None:
    """Raise StateError if a CA without a CRL has had one, since an empty CRL would undo its revocations."""
    if vault and known_cas.has_had_crl(vault, copy.id):
        raise StateError(
            "its CRL is missing, although it has had one. Restore its records, or name them in its issuer; if they are "
            "lost, sign a new CRL with the module revoked_certificates"
        )


def _report_absence(visit: Visit, problem: ErrorRow) -> CaReport:
    ca = visit.ca
    if problem["class"] not in absent_cas.ERRORS:
        return CaReport(problem=problem)
    is_offline = ca.options.get("offline")
    if is_offline or not ca.is_issuer:  # only an issuer can declare a CA offline
        copy = ca_copies.read(visit.vault, ca.host, ca.options["key"])
        if copy and copy.is_offline:
            report = _build_report(copy, visit)
            report.is_stored = True
            return report

    is_new = problem["class"] == FileMissing.__name__ and ca.item_host is not None
    remedy = Remedy(absent_cas.OPTION_HINT)
    if is_new:
        create = offer(
            f"Run {choose('apply', 'the play that declares the CA')} for {ca.item_host}",
            "run",
            playbook="apply",
        )
        remedy = create + ", or restore that file"
    elif is_offline:
        remedy = Remedy(f"keyops_vault has no copy of it. {absent_cas.NEEDED}, and run {APPLY.name}")
    problem["message"] = absent_cas.append_sentence(problem["message"], remedy.text)
    problem["remedies"] = remedies.list_steps([remedies.read(problem), remedy])
    return CaReport(problem=problem, is_predicted=is_new and visit.check_mode)


def _build_report(copy: CaCopy, visit: Visit) -> CaReport:
    current = _identify(copy.certificate)
    pairs = {_identify(pair["certificate"]): pair for pair in copy.crls}
    banned = standing.find_banned(visit.vault, [key_id for key_id, _subject in (current, *pairs)])
    report = CaReport(chains=[copy.certificate], banned=sorted(banned))
    for (key_id, subject), pair in pairs.items():
        if key_id in banned:
            continue
        if (key_id, subject) == current:
            report.crls.insert(0, pair["crl"])
        # A member with crl_file can do nothing with a former key whose CRL has expired, and would refuse all CRLs.
        elif visit.renew is None or not _has_expired(pair["crl"]):
            report.crls.append(pair["crl"])
            report.chains.append(pair["certificate"])
    return report


def _identify(chain: str) -> tuple[str, bytes]:
    """Return the key ID and the subject of a chain's first certificate."""
    certificate = trusted_cas.load([chain])[0]
    return trusted_cas.read_key_id(certificate), certificate.subject.public_bytes()


def _has_expired(crl: str) -> bool:
    return crl_sets.expires_by(crl_sets.parse(crl.encode())[0], times.now())


def _read_key_id(chain: str) -> str:
    return trusted_cas.read_key_id(trusted_cas.load([chain])[0])
