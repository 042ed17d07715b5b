# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the modules that routines and errands call, with the types of their options and return values.

The options are as the user wrote them: the module validates them, and supplies defaults. The caller adds ``vault``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypedDict

from ....module_utils._protocol.common import ErrorRow
from ..._ansible.module_calls import Call

if TYPE_CHECKING:  # a run loads only the modules that it calls
    from ....module_utils._protocol import (
        _people_keys,
        acme_order,
        key_services,
        requester_certificate,
    )
    from ....module_utils._protocol.issuer_types import IssuedRow, RevocationRow
    from ..._certificates.published_crls.publishing import CaCrls, Checked, Written
    from ..._certificates.revocation_offers import Offer
    from ..._certificates.revocation_outcomes import RevokedValues
    from ..._lifecycle.declaration.own_requests import RequestedValues
    from ..._lifecycle.provisioning.pass_results import ArchivedValues, CertifiedValues, GeneratedValues
    from ..._lifecycle.provisioning.service_outcomes import Action, Notification
    from ..._lifecycle.trust.delivered_crls import CrlPlan, UsedCrls
    from ..._lifecycle.trust.members import TrustValues
    from ..._oversight.report.registered import RecoveryResult, RequestResult, TokenValues
    from ..._tasks._people_keys import PeopleValues

#: Items of ``keyops_keys``, or of a module's option ``keys``.
Items = Sequence[Mapping[str, Any]]

_STATE = ("state_dir",)
_STATE_AND_POLICY = ("state_dir", "policy")


class KeysOptions(TypedDict):
    keys: Items


class RecordOptions(TypedDict, total=False):
    """The settings with which keys are archived."""

    key_owner: str
    recovery_groups: list[Any] | None
    minimum_threshold: object
    on_refusal: str
    vouched_certificates: object


class ApplyOptions(RecordOptions, total=False):
    scope: str
    keys: Items
    disks: Items
    issuer: object
    only: list[str]
    key_ids: list[str]
    before: str
    renew_before: str
    ahead: str
    keep: str
    compromised: list[str]
    exports: Items
    keeps_delivered: bool
    notify_tasks: str
    settling_time: object
    handlers: bool
    previous: list[dict[str, Any]]
    outage: str
    trust_scope: str
    certify: Items
    archive: Items


class CertifyOptions(KeysOptions):
    presume_requests: bool


class TokenOptions(TypedDict):
    tokens: Items
    protected_keys: list[str]


class ApplyValues(TypedDict, total=False):
    #: The task's new events.
    _events: list[dict[str, Any]]
    ansible_facts: dict[str, object]
    #: With the option ``certify``.
    certified: CertifiedValues
    archived: ArchivedValues


APPLY: Call[ApplyOptions, ApplyValues] = Call("applied_keys", _STATE_AND_POLICY)
CERTIFY: Call[CertifyOptions, CertifiedValues] = Call("key_certificate", _STATE_AND_POLICY)
CREATE_TOKENS: Call[TokenOptions, TokenValues] = Call("hsm_token", _STATE)


class ServiceOptions(KeysOptions, total=False):
    manage_services: bool
    settling_time: object
    changed_keys: Sequence[str]
    observed: Mapping[str, object]


class ServiceValues(TypedDict):
    notification: Notification
    switched: list[key_services.Row]
    #: The reloads and restarts of this call. It is missing if no pending key has a service.
    actions: list[Action]
    #: The option of the next call, while keys are pending.
    observed: Mapping[str, object]


NOTIFY: Call[ServiceOptions, ServiceValues] = Call("key_services", _STATE)
UPDATE_TRUST: Call[KeysOptions, TrustValues] = Call("key_services", _STATE)
PLAN_CRLS: Call[KeysOptions, CrlPlan] = Call("key_services")
LIST_USED_CRLS: Call[KeysOptions, UsedCrls] = Call("key_services")


class PeopleEntry(TypedDict, total=False):
    """What the routine reads of an entry in ``keyops_people_keys``."""

    issuer: Any


class PeopleOptions(TypedDict, total=False):
    """Those that the routine reads or sets. It passes the role's others on."""

    keys: list[PeopleEntry] | None
    issuer: Any
    trusted_roots: list[object]
    previous: _people_keys.Progress
    issuer_problems: dict[str, ErrorRow]
    history_results: list[_people_keys.HistoryResult]
    revoked: list[RevocationRow]


class RequesterOptions(TypedDict):
    certificate: str
    name: str


class RequesterValues(TypedDict):
    results: list[requester_certificate.Row]


class RequestOptions(KeysOptions):
    key_owner: str
    reason: str
    expires_in: str
    letters: bool


class LetterOptions(TypedDict):
    """What key_recovery requires even if it recovers nothing."""

    request_id: str


class RecoveryOptions(TypedDict):
    request_id: str
    into: Mapping[str, str]
    letters: bool


class ItemRecoveryOptions(KeysOptions):
    request_id: str
    recovery_groups: list[Any]
    letters: bool
    _reads_policy: bool
    _creates_directories: bool
    _listed_keys: list[str]
    _listed_patterns: list[str]


class JointLetters(TypedDict):
    #: The IDs of the requests that are in them.
    joined: list[str]
    lines: list[str]


SERVE_PEOPLE: Call[PeopleOptions, PeopleValues] = Call("_people_keys", _STATE_AND_POLICY)
# None of these gets the policy, which never stands between a quorum and its data.
GENERATE_REQUESTER: Call[KeysOptions, GeneratedValues] = Call("private_key", _STATE)
CERTIFY_REQUESTER: Call[RequesterOptions, RequesterValues] = Call("requester_certificate")
REQUEST: Call[RequestOptions, RequestResult] = Call("recovery_request", _STATE)
RECOVER: Call[RecoveryOptions, RecoveryResult] = Call("key_recovery", _STATE)
FIND_REQUESTED: Call[KeysOptions, RequestedValues] = Call("lost_key_info", _STATE)
RECOVER_ITEMS: Call[ItemRecoveryOptions, RecoveryResult] = Call("key_recovery", _STATE)
WITHDRAW_LETTERS: Call[LetterOptions, object] = Call("key_recovery", _STATE)
JOIN_LETTERS: Call[RecoveryOptions, JointLetters] = Call("key_recovery", _STATE)


class CaSettings(TypedDict, total=False):
    """The settings of the issuer ``authority`` that lead an errand to its CA."""

    host: str | None
    key: str
    certificate: str


class SigningOptions(TypedDict):
    requests: list[str]
    renewals: list[str]
    possession_verified: bool
    on_refusal: str


class IssuedValues(TypedDict, total=False):
    results: list[IssuedRow]


class AcmeOptions(TypedDict):
    acme: object
    orders: Sequence[acme_order.OrderItem] | Sequence[acme_order.Row]


class OrderValues(TypedDict):
    results: list[acme_order.Row]


SIGN: Call[SigningOptions, IssuedValues] = Call("signed_certificates")
CREATE_ORDERS: Call[AcmeOptions, OrderValues] = Call("acme_order")
COMPLETE_ORDERS: Call[AcmeOptions, IssuedValues] = Call("acme_certificates")


class CrlOptions(TypedDict, total=False):
    certificates: Sequence[str]
    reason: str
    create_crl: bool
    days: object


class EngineOptions(TypedDict, total=False):
    certificates: Sequence[str]
    mount: str


class ReportValues(TypedDict, total=False):
    #: The fields of a ``CaReport``.
    report: Mapping[str, Any]


class NeededCrlValues(TypedDict, total=False):
    #: The identifiers of the CA's keys, if one of them is needed.
    ca_ids: list[str]
    #: Why the CA was not read.
    absence: str


REVOKE_AT_ISSUER: Call[Offer, RevokedValues] = Call("issuer_revocation")
REVOKE_AT_ENGINE: Call[EngineOptions, RevokedValues] = Call("vault_revocation")
UPDATE_CRL: Call[CrlOptions, RevokedValues] = Call("revoked_certificates")
READ_TRUST: Call[CrlOptions, ReportValues] = Call("revoked_certificates")
RENEW_NEEDED_CRL: Call[CrlOptions, NeededCrlValues] = Call("revoked_certificates")
READ_CRLS: Call[CrlOptions, CaCrls] = Call("revoked_certificates")
WRITE_CRLS: Call[CrlOptions, Written] = Call("revoked_certificates")
CHECK_CRLS: Call[CrlOptions, Checked] = Call("revoked_certificates")
