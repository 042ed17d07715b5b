# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``self_signed``: each key signs its own certificate, on its host. A CA's key thereby becomes a root."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar

from ....module_utils._base import messages
from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.errors import FormatError, OptionError
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.option_specs import SELF_SIGNED
from ....module_utils._lifecycle.certification import self_signing
from ....module_utils._pki.ca.authority import compute_validity
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.usage.csr_profiles import Content
from ....module_utils._protocol.common import ArgumentSpec, TaskResult
from ....module_utils._protocol.key_certificate import SELF_SIGN, SelfSigningRequest
from ..._ansible.host_reply import explain_malformed_reply
from .. import issuer_settings, revocation_outcomes
from ..revocation_outcomes import Outcome
from . import authority_checks
from .issuer import CheckContext, Issuer, IssuerContext, Order

if TYPE_CHECKING:
    from cryptography import x509

_DEFAULT_DAYS = 365
#: Ten years, with their leap days.
_ROOT_DAYS = 3653
_MAX_DAYS = 36525


class SelfSignedIssuer(Issuer):
    """It needs no settings, so its name alone selects it."""

    kind = SELF_SIGNED
    copies_ca_limits = True
    signs_with_subject_key = True
    revocation_source_remedy = "Use a CA, such as the issuer authority with crl_url"
    lifetime_remedy = "Set issuer.self_signed.days to 365 or more"
    options: ClassVar[ArgumentSpec] = {"days": {"type": "int"}}

    def __init__(self, settings: object) -> None:
        super().__init__({} if settings is None else settings)

    def omits_revocation_source(self) -> bool:
        return True

    def identify(self) -> str:
        return self.kind

    def check(self, context: CheckContext) -> None:
        if context.usage in NONSIGNING:
            raise self_signing.explain_nonsigning_key()
        days = self._read_days(context.usage)
        if context.usage and context.policy is not None:
            authority_checks.check_validity_limit(days, None, context.usage, context.policy, self.kind)

    def check_settings(self, context: CheckContext) -> None:
        self.check(context)

    def check_renewal(self, current: x509.Certificate, requested: Content) -> None:
        if requested.certificate_authority and self_signing.is_ca(current):
            self_signing.keep_subject(current.subject, requested.subject)

    def issue(self, orders: Sequence[Order], context: IssuerContext) -> TaskResult:
        requests = []
        for order in orders:
            not_before, not_after = compute_validity(self._read_days(order["usage"]), None)
            request = SelfSigningRequest(
                path=order["certificate"],
                request=order["request"],
                not_before=times.format_time(not_before),
                not_after=times.format_time(not_after),
            )
            requests.append(request)

        rows = context.call(SELF_SIGN, requests).results
        with explain_malformed_reply("its self-signed certificates"):
            for row in rows:
                canonical.check_fields(
                    row, {"issued": str, "problem": str, "remedies": list, "drops_serial": bool}, "a row"
                )
            if len(rows) != len(requests):
                raise FormatError("the rows do not match the CSRs")
            for order, row in zip(orders, rows):
                if row["drops_serial"]:
                    messages.report(self_signing.explain_dropped_serial(order["certificate"]))
                if row["issued"] and order["usage"] == "certificate_signing":
                    messages.report(*self_signing.check_kept_serial(order["certificate"], row["issued"]))

        results = []
        for row in rows:
            problem = describe.escape_for_display(row["problem"]) or "the host has returned no certificate"
            # With ``issued_by``, the validation verifies that the certificate's own key has signed it.
            results.append(
                {"issued": row["issued"], "issued_by": row["issued"], "error": problem, "remedies": row["remedies"]}
            )
        return {"results": results}

    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        """Report every certificate as unknown, because a self-signed certificate cannot be revoked."""
        return revocation_outcomes.revoke_each(certificates, lambda _certificate: Outcome("unknown"))

    def _read_days(self, usage: str | None) -> int:
        """Return the validity period for a key of this usage; raise OptionError if the setting is invalid."""
        params = issuer_settings.read_options(self.options, dict(self.settings))
        days: int | None = params["days"]
        if days is None:
            return _ROOT_DAYS if usage == "certificate_signing" else _DEFAULT_DAYS
        if not 1 <= days <= _MAX_DAYS:
            raise OptionError(f"issuer.self_signed.days: it must be between 1 and {_MAX_DAYS}")
        return days
