# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Call the issuers that run on the controller: a CA with a key file, the PKI engine, and ACME with a webroot.

Each takes the options of its module. Its certificates are not trusted: key_certificate.py validates them.
"""

from __future__ import annotations

import contextlib
import os
import resource
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _mistaken_secrets, _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import IssuerRefused, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import run_flow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import acme_order
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec, TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import AcmeSettings, IssuedRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_certificate import (
    PUBLISH,
    WITHDRAW,
    ChallengeRequest,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.vault_certificates import (
    Options as EngineOptions,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import CallStep, HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuer_settings, issuers


@dataclass(frozen=True)
class IssuerContext:
    """The parts of the task that an issuer needs.

    Attributes:
        vault: The task's vault, or None.
        playbook_dir: The base of a CA's relative paths.
        call: The function that runs a step of key_certificate on the host.
        warnings: The list to which the issuers add their warnings.
    """

    vault: Any
    playbook_dir: str
    call: CallStep = field(repr=False)
    warnings: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class IssuerReply:
    """An issuer's reply to one CSR: certificates as text, or an error."""

    issued: str = ""
    issued_by: str | None = None
    error: str = ""
    error_class: str = ""


def submit(
    issuer: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], context: IssuerContext
) -> list[IssuerReply]:
    """Submit CSRs to the CA that ``issuer`` configures, and return the certificate or the error for each."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # this process is about to hold the issuer's key
    kind, settings = issuers.split_issuer(issuer)
    try:
        result = _ISSUE_FUNCTIONS_BY_KIND[kind](settings, orders, context)
    except HostFailed as error:
        result = error.result
    except KeyopsError as error:
        result = {"msg": str(error), "error_class": type(error).__name__}
    context.warnings.extend(result.get("warnings") or ())

    error_class = result.get("error_class") or IssuerRefused.__name__
    rows: list[IssuedRow] | None = result.get("results")
    if not rows:
        rows = [IssuedRow(issued=None, error=result["msg"])] * len(orders)

    replies = []
    for row in rows:
        # If no ACME order was created, the rows are those of acme_order, which have no such member.
        issued = row.get("issued")
        if issued:
            replies.append(IssuerReply(issued, row.get("issued_by")))
        else:
            replies.append(IssuerReply(error=row["error"], error_class=error_class))
    return replies


def _validate_options(spec: ArgumentSpec, options: dict[str, Any], context: IssuerContext) -> dict[str, Any]:
    """Validate the user's settings for a CA against an Ansible argument spec, and return them with the defaults.

    Warnings are added to ``context.warnings``. Raise OptionError if a setting is invalid.
    """
    params, warnings = issuer_settings.read_options(spec, options)
    context.warnings.extend(warnings)
    return params


def _sign_with_file_ca(
    settings: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], context: IssuerContext
) -> TaskResult:
    """Sign the CSRs in ``orders`` with a CA key file on the controller, and return an Ansible module result.

    ``settings`` names the CA's key and certificate. The result lists the certificate or the error for each CSR.
    """
    # Not at the top: it costs about 35 ms, and a run with nothing to sign does not need it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import signed_certificates

    csrs = [order["request"] for order in orders]
    params, warnings = issuer_settings.read_ca_options(settings, context.playbook_dir, csrs)
    context.warnings.extend(warnings)

    outcome = run_flow(signed_certificates.run, HostTask(params))
    if isinstance(outcome, FlowResult):
        return {"results": outcome.results, "warnings": outcome.warnings}
    return {**outcome, "msg": f"{issuer_settings.describe_ca(params)} cannot sign: {outcome['msg']}"}


def _sign_with_pki_engine(
    settings: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], context: IssuerContext
) -> TaskResult:
    """Have the CSRs signed by the PKI secrets engine of an OpenBao server, and return an Ansible module result.

    The server is the one in ``settings["vault"]``, or else the one in the task's own option ``vault``.
    """
    # Not at the top: these need the optional library hvac.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import pki_engine
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server import Server
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_options import (
        read_server_options,
    )

    csrs = [order["request"] for order in orders]
    validated = _validate_options(_options.PKI_ENGINE, {**settings, "requests": csrs}, context)
    params = cast(EngineOptions, validated)
    issuer_vault = validated["vault"]
    if issuer_vault is None and hasattr(context.vault, "server"):
        return pki_engine.sign(context.vault.server, params)
    if issuer_vault is None or issuer_vault["backend"] != "openbao":
        raise OptionError(
            "issuer.pki.vault: the PKI engine runs on a vault server; set vault: {backend: openbao, url: ...} in the "
            "issuer"
        )

    _mistaken_secrets.check_header_secret("issuer.pki.vault.token", issuer_vault["token"])
    server_options = read_server_options(issuer_vault, os.environ)
    with contextlib.closing(Server(server_options)) as server:
        result = pki_engine.sign(server, params)
        context.warnings.extend(server.warnings())
    return result


def _order_by_acme(
    settings: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], context: IssuerContext
) -> TaskResult:
    """Obtain a certificate by ACME for each CSR in ``orders``, and return an Ansible module result that lists them.

    The HTTP-01 challenge files are written to the managed host's web server directory, and removed afterwards.
    """
    # Not at the top: it costs about 90 ms, and needs the optional library acme.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import acme_steps

    acme: AcmeSettings = _validate_options(_options.ACME, {"acme": dict(settings)}, context)["acme"]
    order_result = acme_steps.create_orders(acme, orders)
    if not order_result["changed"]:
        return order_result

    rows: list[acme_order.Row] = order_result["results"]
    challenges = {}
    for row in rows:
        for challenge in row["challenges"]:
            challenges[challenge["name"]] = challenge["value"]

    # An issuer with dns_tasks instead of a webroot is not called here (issuers.needs_separate_tasks).
    relay = ChallengeRequest(webroot=acme["webroot"] or "", challenges=challenges)
    try:
        if challenges:
            context.call(PUBLISH, relay)
        return acme_steps.complete_orders(acme, rows)
    finally:
        if challenges:
            _withdraw_challenges(relay, context)


def _withdraw_challenges(relay: ChallengeRequest, context: IssuerContext) -> None:
    """Remove the ACME challenge files from the host, and only warn if that fails.

    A leftover file is harmless, whereas an error would lose the certificates that were issued.
    """
    try:
        context.call(WITHDRAW, relay)
    except HostFailed as error:
        context.warnings.append(f"ACME challenges are still published; remove them: {error}")


_ISSUE_FUNCTIONS_BY_KIND = {"authority": _sign_with_file_ca, "pki": _sign_with_pki_engine, "acme": _order_by_acme}
