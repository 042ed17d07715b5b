# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``authority``: the user's own CA, whose key is in a file or on a token, here or on another host.

Only a key file on the controller is used directly. The code that signs is imported where it is used: it costs about
35 ms, and a run with nothing to sign does not need it.
"""

from __future__ import annotations

import datetime
import json
import os
from collections.abc import Collection, Mapping, Sequence
from functools import lru_cache
from typing import ClassVar

from ....module_utils._base import messages, option_specs
from ....module_utils._base.errors import FileMissing, KeyopsError
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.fs import safe_files
from ....module_utils._base.host_task import FlowResult, HostTask
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._module import run_flow
from ....module_utils._pki.ca import ca_settings, crl_dates
from ....module_utils._pki.ca.ca_records import Records, describe_new_records
from ....module_utils._pki.keys import root_certificates
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._protocol.acme_order import OrderItem
from ....module_utils._protocol.common import ArgumentSpec, TaskResult
from ....module_utils._protocol.revoked_certificates import CaDates
from ..._ansible import named_hosts
from ..._state.ledger import known_cas
from ..._state.ledger.certificate_chains import Leaf
from ..._state.vault.contract import Vault
from .. import absent_cas, ca_lineages, issuer_settings, new_ca_keys, present_cas, reported_chains
from ..present_cas import PresentCa
from ..published_crls import publications
from . import authority_checks, authority_crls
from .issuer import CheckContext, CrlContext, Issuer, IssuerContext, IssuerStatus

_SECRET_SETTINGS = ("key_passphrase", "key_pin")
#: The settings that select a CRL. Issuers that differ only in others share one.
_CRL_SETTINGS = ("host", "key", "certificate", "records", "crl_days", "offline")
_SIGNING_OPTIONS = {
    name: spec for name, spec in option_specs.SIGNING_CA.items() if name not in ("requests", "on_refusal")
}


class _Settings(present_cas.CaLocation, total=False):
    """The settings that this class reads before their values are validated."""

    crl_url: object
    crl_directory: object
    ocsp_url: object


class AuthorityIssuer(Issuer):
    """Its settings are those of the module signed_certificates, the CA's ``host``, and ``crl_directory``."""

    settings: _Settings

    kind = "authority"
    copies_ca_limits = True
    revocation_source_remedy = "Set issuer.authority.crl_url and crl_directory, or set crl_url to false to do without"
    lifetime_remedy = "Set issuer.authority.days to 365 or more, and renew the CA if it expires sooner"
    options: ClassVar[ArgumentSpec] = {**_SIGNING_OPTIONS, "host": {"type": "str"}, **publications.OPTION}
    has_own_records = True
    relies_on_challenge = True

    @property
    def _is_at_hand(self) -> bool:
        """Whether the controller can expect to read the CA's files."""
        return "host" not in self.settings and not absent_cas.is_declared_offline(self.settings)

    def omits_revocation_source(self) -> bool:
        return not (self.settings.get("crl_url") or self.settings.get("ocsp_url"))

    def declines_revocation_source(self) -> bool:
        return self.settings.get("crl_url") is False

    def identify(self) -> str:
        if "host" in self.settings:
            return f"authority {self.settings['host']}:{self.settings['certificate']}"

        path = os.path.expanduser(str(self.settings["certificate"]))
        try:
            content = safe_files.read_file(path, follow_links=True)
            return f"authority {_read_key_id(content, path)[:16]}"
        except KeyopsError:  # signed_certificates reports it when there is something to sign
            return ""

    def validate(self, key: str) -> None:
        super().validate(key)
        publications.read(self.settings)

    def check(self, context: CheckContext) -> None:
        self._check(context, self._is_at_hand)

    def check_settings(self, context: CheckContext) -> None:
        self._check(context, reads_files=False)

    def _check(self, context: CheckContext, reads_files: bool) -> None:
        local_settings = issuer_settings.select(self.settings, _SIGNING_OPTIONS)
        params = issuer_settings.read_ca_options(local_settings, context.playbook_dir)
        obstacle = context.ca_obstacles.get(str(self.settings["certificate"]))
        if obstacle and "host" not in self.settings:
            cause = f"the CA certificate {params['certificate']} does not exist: {obstacle.cause}"
            raise FileMissing(cause, obstacle.remedy)
        ca = authority_checks.check_ca(params, reads_files, context.decrypt)
        if context.usage and context.policy is not None:
            authority_checks.check_validity_limit(params["days"], ca, context.usage, context.policy, self.kind)

    def check_signing_key(self, policy: object, playbook_dir: str, is_first: bool) -> None:
        checks_records = is_first and self._is_at_hand
        if policy is None and not checks_records:
            return
        local_settings = issuer_settings.select(self.settings, _SIGNING_OPTIONS)
        params = issuer_settings.read_ca_options(local_settings, playbook_dir)
        if checks_records:
            authority_checks.require_writable_records(params)
        if policy is not None:
            authority_checks.check_key_policy(params, self._is_at_hand, policy, is_first)

    def issue(self, orders: Sequence[OrderItem], context: IssuerContext) -> TaskResult:
        from ....module_utils._tasks import signed_certificates
        from .. import revocation_notes

        csrs = [order["request"] for order in orders]
        params = issuer_settings.read_ca_options(self.settings, context.playbook_dir, csrs, is_used=True)
        params["possession_verified"] = True  # see relies_on_challenge
        params["renewals"] = csrs  # check_signing_key has already refused the first certificates that it must

        outcome = revocation_notes.call_ca(
            lambda notes: run_flow(signed_certificates.run, HostTask(params, relay=notes)),
            context.vault,
            context.check_mode,
        )
        if isinstance(outcome, FlowResult):
            new_ca_keys.report_new_records(outcome.extra.get("new_records"), context.check_mode)
            revocation_notes.record_reply(context.vault, dict(outcome.extra), context.check_mode)
            return {"results": outcome.results}
        return {**outcome, "msg": f"{issuer_settings.describe_ca(params)} cannot sign: {outcome['msg']}"}

    def may_revoke(self, certificate: bytes, playbook_dir: str, vault: Vault) -> bool:
        ca_id = Leaf(certificate).ca_id
        if known_cas.is_own(vault, ca_id):  # this includes the CA's former keys
            return True
        present = self.find_present_ca(playbook_dir, vault)
        return present is not None and present.ca_id == ca_id

    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        """Revoke, and sign a new CRL. The settings that concern only new certificates need not be valid."""
        settings = issuer_settings.select(self.settings, option_specs.CA)
        params = issuer_settings.read_ca_options(settings, context.playbook_dir, is_used=True)
        crl_context = CrlContext(context.vault, context.playbook_dir, context.check_mode)
        return authority_crls.revoke(params, certificates, reason, crl_context)

    def predict_messages(self, playbook_dir: str, vault: Vault | None) -> None:
        if not self._is_at_hand:
            return
        params = issuer_settings.read_ca_options(self.settings, playbook_dir)
        ca = ca_settings.load_ca(params)
        records = Records(params["records"], params["certificate"], ca.key_id)
        unwritable = ca_settings.check_records(records, params)
        if unwritable:
            messages.report(unwritable)
            return
        authority_crls.predict_first_crl(params, ca, records, vault)
        if not records.is_in_use():
            messages.report(describe_new_records(records.path, check_mode=True))

    def needs_tasks(self) -> bool:
        settings = issuer_settings.require_dictionary(self.settings)
        return not self._is_at_hand or KeyLocation.parse(str(settings.get("key"))).file is None

    def find_revoking_module(self) -> str | None:
        return "revoked_certificates" if self.needs_tasks() else None

    def needs_crl_task(self) -> bool:
        return self.needs_tasks()

    def compute_crl_id(self) -> str:
        return AuthorityIssuer(issuer_settings.select(self.settings, _CRL_SETTINGS)).compute_batch_id("")

    def compute_batch_id(self, scope: str) -> str:
        public_settings = {name: str(value) for name, value in self.settings.items() if name not in _SECRET_SETTINGS}
        public_settings["key"] = public_settings["key"].partition("?")[0]  # a PIN may follow
        return canonical.hash_bytes(json.dumps([scope, public_settings], sort_keys=True).encode())

    def check_host(self, hosts: Collection[str]) -> list[Message]:
        """Only warn, because Ansible may still reach the host by that name."""
        directory = self.settings.get("crl_directory")
        named = {
            "host": self.settings.get("host"),
            "crl_directory.host": directory.get("host") if isinstance(directory, Mapping) else None,
        }
        found = []
        for option, host in named.items():
            if host is None or not hosts or host in hosts or named_hosts.is_controller(host):
                continue
            cause = f"issuer.authority.{option}: {named_hosts.describe_absent(str(host))}"
            found.append(Message("unknown-ca-host", cause))
        return found

    def inspect(self, playbook_dir: str, now: datetime.datetime) -> IssuerStatus:
        if "host" in self.settings:
            return IssuerStatus()
        try:
            params = issuer_settings.read_ca_options(self.settings, playbook_dir)
            ca = ca_settings.load_ca(params)
        except KeyopsError as error:
            if not self._is_at_hand:  # the task that renews its CRL reports on it
                return IssuerStatus()
            cause = f"A CA cannot renew certificates ({error.cause})"
            place = str(self.settings.get("certificate"))
            return IssuerStatus(advice=(Message("unusable-issuing-ca", cause, error.remedy, place=place),))
        records = Records(params["records"], params["certificate"], ca.key_id)
        subject = ca_lineages.Subject(ca.name_id, is_root=root_certificates.is_loaded_root(ca.chain[0]))
        advice = ca.check_expiry(params["days"], now, params["certificate"])
        return IssuerStatus(ca.not_after, tuple(advice), records, subject)

    def read_dates(self, playbook_dir: str) -> CaDates | None:
        if "host" in self.settings:
            return None
        try:
            params = issuer_settings.read_ca_options(self.settings, playbook_dir)
            ca = ca_settings.load_ca(params)
        except KeyopsError:  # ``inspect`` reports it
            return None
        return crl_dates.describe(ca, Records(params["records"], params["certificate"], ca.key_id))

    def find_present_ca(self, playbook_dir: str, vault: Vault | None) -> PresentCa | None:
        dates = self.read_dates(playbook_dir)
        return PresentCa(dates["id"], dates["not_after"]) if dates else present_cas.read(vault, self.settings)

    def read_revoked_keys(self, playbook_dir: str) -> dict[str, str]:
        records = self.inspect(playbook_dir, times.now()).records
        return records.read_revoked_keys() if records else present_cas.read_revoked_keys(self.settings)

    def fetch_ca_certificates(self, playbook_dir: str, vault: Vault | None) -> list[str]:
        if not self._is_at_hand:
            host = str(self.settings.get("host") or "localhost")
            return reported_chains.read(ca_lineages.name_ca(host, str(self.settings["certificate"])))
        params = issuer_settings.read_ca_options(self.settings, playbook_dir)
        return [ca_settings.load_ca(params).encode_chain()]

    def renew_crl(self, context: CrlContext) -> list[str]:
        if self.needs_crl_task():
            return []
        return authority_crls.renew(self.settings, context)


@lru_cache(maxsize=16)
def _read_key_id(content: bytes, path: str) -> str:
    """Return the key ID in a CA's certificate file. Every item that the CA certifies asks for it."""
    return certificate_reading.parse(content, path)[0].key_id
