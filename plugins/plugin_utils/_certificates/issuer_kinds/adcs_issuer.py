# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``adcs``: Active Directory Certificate Services, through the pages of its web enrolment.

The code that talks to the server is imported only after ``adcs_settings.read`` has found its optional libraries.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar, TypedDict, cast

from ....module_utils._protocol.common import ArgumentSpec, TaskResult
from ..._state.vault.contract import Vault
from .. import issuer_settings, reported_chains
from ..adcs import adcs_settings
from .issuer import CheckContext, Issuer, IssuerContext, Order


class _Settings(TypedDict, total=False):
    """The settings that this class reads before their values are validated."""

    url: object
    template: object


class AdcsIssuer(Issuer):
    """The controller logs in to AD CS with `username` and `password`, or else with its Kerberos ticket."""

    settings: _Settings

    kind = "adcs"
    revocation_source_remedy = "Include a CRL distribution point in issued certificates, on the CA's tab Extensions"
    lifetime_remedy = "Raise the template's validity period, and renew the CA if it expires sooner"
    options: ClassVar[ArgumentSpec] = adcs_settings.OPTIONS

    def validate(self, key: str) -> None:
        super().validate(key)
        adcs_settings.read_url(self.settings["url"])
        adcs_settings.check_template(self.settings["template"])

    def identify(self) -> str:
        return f"adcs {adcs_settings.read_url(self.settings['url']).lower()} {self.settings['template']}"

    def check(self, context: CheckContext) -> None:
        self._read_settings(dict(self.settings), is_used=False)

    def issue(self, orders: Sequence[Order], context: IssuerContext) -> TaskResult:
        settings = self._read_settings(dict(self.settings))
        adcs_settings.check_template(settings.template)

        from ..adcs import adcs_enrolment

        return adcs_enrolment.enrol(settings, orders)

    def fetch_ca_certificates(self, playbook_dir: str, vault: Vault | None) -> list[str]:
        return reported_chains.read(adcs_settings.read_url(self.settings.get("url")))

    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        """Revoke nothing, and report the command for each certificate of this CA. The template need not be valid."""
        given = issuer_settings.select(self.settings, self.options)
        settings = self._read_settings({**given, "template": ""})

        from ..adcs import adcs_revocation

        return adcs_revocation.report_commands(settings, certificates, reason)

    def _read_settings(self, given: dict[str, object], is_used: bool = True) -> adcs_settings.AdcsSettings:
        params = cast(adcs_settings.Options, issuer_settings.read_options(self.options, given, is_used))
        return adcs_settings.read(params)
