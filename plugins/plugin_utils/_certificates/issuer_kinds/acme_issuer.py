# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``acme``: a server that speaks RFC 8555.

The code in ``acme/`` is imported where it is used: it costs about 90 ms, and needs the optional library acme.
"""

from __future__ import annotations

import importlib.util
import os
from collections.abc import Sequence
from typing import Any, ClassVar

from ....module_utils._base import messages, option_specs
from ....module_utils._base.algorithms import ML_DSA, NONSIGNING
from ....module_utils._base.errors import OptionError
from ....module_utils._base.messages import Message
from ....module_utils._protocol import acme_order
from ....module_utils._protocol.common import ArgumentSpec, TaskResult
from ....module_utils._protocol.issuer_types import AcmeSettings, IssuedRow
from ....module_utils._protocol.key_certificate import PUBLISH, WITHDRAW, ChallengeRequest
from ..._ansible.host_reply import HostFailed
from ..._state.vault.contract import Vault
from .. import issuer_settings, task_files
from . import issuer_keys
from .issuer import CheckContext, Issuer, IssuerContext, SubjectKey

_ACME_ALGORITHMS = ("rsa-", "ec-p256", "ec-p384", "ec-p521")


class AcmeIssuer(Issuer):
    """HTTP-01 files are written to the host and removed afterwards. DNS-01 needs the user's ``dns_tasks``."""

    kind = "acme"
    may_be_public = True
    accepts_address_as_common_name = False  # Let's Encrypt refuses such a CSR
    options: ClassVar[ArgumentSpec] = option_specs.ACME["acme"]["options"]

    def validate(self, key: str) -> None:
        super().validate(key)
        paths = [self.settings[name] for name in ("webroot", "dns_tasks") if name in self.settings]
        if len(paths) > 1 or not all(str(path).startswith("/") for path in paths):
            raise OptionError(f"issuer.acme: for {key}: it may have either webroot or dns_tasks, as an absolute path")

    def identify(self) -> str:
        return f"acme {self.settings['directory']}"

    def check(self, context: CheckContext) -> None:
        options = issuer_settings.read_options(option_specs.ACME, {"acme": dict(self.settings)})
        acme: AcmeSettings = options["acme"]
        if acme["dns_tasks"]:
            task_files.check_task_file(acme["dns_tasks"], "issuer.acme.dns_tasks")
        if _has_plausible_settings(acme) and _has_plausible_account_key(acme, context.decrypt):
            return

        from ..acme import acme_account

        with acme_account.open_account(acme):
            pass  # opening the account validates it, without contacting the server

    def explain_unsupported_key(self, key: SubjectKey) -> str:
        if key.algorithm in ML_DSA.values():
            return "ML-DSA is not supported with ACME"
        return super().explain_unsupported_key(key)

    def issue(self, orders: Sequence[acme_order.OrderItem], context: IssuerContext) -> TaskResult:
        from ..acme import acme_steps

        acme = self._read_settings()
        order_result = acme_steps.create_orders(acme, orders)
        rows: list[acme_order.Row] = order_result["results"]
        if not order_result["changed"]:
            failures = [IssuedRow(issued=None, error=row["error"]) for row in rows]
            return {**order_result, "results": failures}

        challenges = {}
        for row in rows:
            for challenge in row["challenges"]:
                challenges[challenge["name"]] = challenge["value"]

        # An issuer with dns_tasks instead of a webroot is not called here (needs_tasks).
        relay = ChallengeRequest(webroot=acme["webroot"] or "", challenges=challenges)
        try:
            if challenges:
                context.call(PUBLISH, relay)
            return acme_steps.complete_orders(acme, rows)
        finally:
            if challenges:
                _withdraw_challenges(relay, context)

    def may_revoke(self, certificate: bytes, playbook_dir: str, vault: Vault) -> bool:
        return True  # only the server knows its certificates

    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        from ..acme import acme_revoking

        return acme_revoking.revoke(self._read_settings(), certificates, reason, context.check_mode)

    def needs_tasks(self) -> bool:
        return "dns_tasks" in self.settings

    def list_own_keys(self) -> list[str]:
        return [self.settings["account_key"]]

    def describe_for_rotation(self) -> dict[str, Any]:
        """Add the directory URL and any TLS trust anchor, with which the CA is asked for renewal information."""
        server = issuer_settings.select(self.settings, ["directory", "ca_cert"])
        return {**super().describe_for_rotation(), "acme": server}

    def _read_settings(self) -> AcmeSettings:
        """Return the validated settings with their defaults."""
        settings = dict(issuer_settings.require_dictionary(self.settings))
        acme: AcmeSettings = issuer_settings.read_options(option_specs.ACME, {"acme": settings}, is_used=True)["acme"]
        return acme


def _withdraw_challenges(relay: ChallengeRequest, context: IssuerContext) -> None:
    """Remove the ACME challenge files from the host, and only warn if that fails.

    A leftover file is harmless, whereas an error would lose the certificates that were issued.
    """
    try:
        context.call(WITHDRAW, relay)
    except HostFailed as error:
        messages.report(Message("leftover-acme-challenges", f"ACME challenges are still published: {error}"))


def _has_plausible_settings(acme: AcmeSettings) -> bool:
    """Return whether the library is installed, and the settings show no mistake at first sight."""
    if importlib.util.find_spec("acme") is None or not acme["directory"].startswith("https://"):
        return False
    if acme["ca_cert"] and not os.path.exists(acme["ca_cert"]):
        return False
    return bool(acme["eab_key_id"]) == bool(acme["eab_hmac_key"])


def _has_plausible_account_key(acme: AcmeSettings, decrypt: bool) -> bool:
    """Return whether the account key is a signing key of a type that ACME accepts."""
    if not decrypt and issuer_keys.is_encrypted(acme["account_key"], acme["account_key_passphrase"]):
        return True
    facts = issuer_keys.read_facts(acme["account_key"], acme["account_key_passphrase"])
    if facts is None or facts.bound_usage in NONSIGNING:
        return False
    return facts.algorithm.startswith(_ACME_ALGORITHMS)
