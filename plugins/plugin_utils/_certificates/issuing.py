# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Calls the issuers that run on the controller: a file CA, the PKI engine, and ACME with a webroot.

Each takes the options of its module. What it returns is not trusted: key_certificate.py validates it.
"""

from __future__ import annotations

import contextlib
import os
import resource
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _masking, _mistaken_secrets, _options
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
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.signed_certificates import (
    Options as SigningOptions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.vault_certificates import (
    Options as EngineOptions,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import validation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import CallStep, HostFailed


@dataclass(frozen=True)
class Surroundings:
    """What an issuer needs of the task.

    Attributes:
        vault: the task's, or None.
        playbook_dir: what a CA's relative paths start from.
        call: runs a step of key_certificate on the host.
        warnings: the issuers add theirs.
    """

    vault: Any
    playbook_dir: str
    call: CallStep = field(repr=False)
    warnings: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class Reply:
    """An issuer's reply to one CSR: certificates as text, or why there are none."""

    issued: str = ""
    issued_by: str | None = None
    error: str = ""
    error_class: str = ""


def submit(issuer: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], around: Surroundings) -> list[Reply]:
    """A reply to each order, which is ``{"request", "replaces"}``. An issuer's failure is in the replies."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # this process is about to hold the issuer's key
    ((kind, settings),) = issuer.items()
    try:
        result = _ISSUERS[kind](settings, orders, around)
    except HostFailed as error:
        result = error.result
    except KeyopsError as error:
        result = {"msg": str(error), "error_class": type(error).__name__}
    around.warnings.extend(result.get("warnings") or ())
    error_class = result.get("error_class") or IssuerRefused.__name__
    rows: list[IssuedRow] = result.get("results") or [IssuedRow(issued=None, error=result["msg"])] * len(orders)
    replies = []
    for row in rows:
        # If no ACME order was placed, the rows are those of acme_order, which have no such member.
        issued = row.get("issued")
        if issued:
            replies.append(Reply(issued, row.get("issued_by")))
        else:
            replies.append(Reply("", None, row["error"], error_class))
    return replies


def _validate(spec: ArgumentSpec, given: dict[str, Any], around: Surroundings) -> dict[str, Any]:
    try:
        params, warnings = validation.read(spec, given)
    except OptionError as error:
        raise OptionError(f"issuer: {error}") from error
    around.warnings.extend(warnings)
    return params


def _sign_with_file(
    settings: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], around: Surroundings
) -> TaskResult:
    # Not at the top, like the other issuers: a run with nothing to sign loads none.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import signed_certificates

    given = {**settings, "requests": [order["request"] for order in orders], "on_refusal": "skip"}
    params = cast(SigningOptions, _validate(_options.SIGNING_CA, given, around))
    if params["certificate"]:
        params["certificate"] = os.path.join(around.playbook_dir, params["certificate"])
    if params["records"]:
        params["records"] = os.path.join(around.playbook_dir, params["records"])
    done = run_flow(signed_certificates.run, HostTask(params))
    if isinstance(done, FlowResult):
        return {"results": done.results, "warnings": done.warnings}
    return {**done, "msg": f"the CA with the key {_masking.show(params['key'])} cannot sign: {done['msg']}"}


def _sign_with_engine(
    settings: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], around: Surroundings
) -> TaskResult:
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import pki_engine
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server import Server
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_options import (
        read_server_options,
    )

    validated = _validate(_options.PKI_ENGINE, {**settings, "requests": [order["request"] for order in orders]}, around)
    params = cast(EngineOptions, validated)
    own = validated["vault"]
    if own is None and hasattr(around.vault, "server"):
        return pki_engine.sign(around.vault.server, params)
    if own is None or own["backend"] != "openbao":
        raise OptionError(
            "issuer.pki.vault: the PKI engine runs on a vault server; set vault: {backend: openbao, url: ...} in the "
            "issuer"
        )
    _mistaken_secrets.refuse_in_header("issuer.pki.vault.token", own["token"])
    with contextlib.closing(Server(read_server_options(own, os.environ))) as server:
        result = pki_engine.sign(server, params)
        around.warnings.extend(server.warnings())
    return result


def _order_by_acme(
    settings: Mapping[str, Any], orders: Sequence[acme_order.OrderItem], around: Surroundings
) -> TaskResult:
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import acme_steps

    acme: AcmeSettings = _validate(_options.ACME, {"acme": dict(settings)}, around)["acme"]
    placed = acme_steps.place_orders(acme, orders)
    if not placed["changed"]:
        return placed
    rows: list[acme_order.Row] = placed["results"]
    challenges = {each["name"]: each["value"] for order in rows for each in order["challenges"]}
    # An issuer with dns_tasks instead of a webroot is not called here (issuers.needs_tasks).
    relay = ChallengeRequest(webroot=acme["webroot"] or "", challenges=challenges)
    try:
        if challenges:
            around.call(PUBLISH, relay)
        return acme_steps.complete_orders(acme, rows)
    finally:
        if challenges:
            _withdraw(relay, around)


def _withdraw(relay: ChallengeRequest, around: Surroundings) -> None:
    """A file that stays is harmless, and must not cost the certificates that were issued."""
    try:
        around.call(WITHDRAW, relay)
    except HostFailed as error:
        around.warnings.append(f"ACME challenges are still published; remove them: {error}")


_ISSUERS = {"authority": _sign_with_file, "pki": _sign_with_engine, "acme": _order_by_acme}
