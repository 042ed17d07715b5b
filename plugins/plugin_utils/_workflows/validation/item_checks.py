# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run those checks of provision and rotate on one item of ``keyops_keys`` that need no host, vault or secret."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base import masking
from ....module_utils._base.algorithms import DEFAULT_BY_USAGE
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._lifecycle.generation import key_plan
from ....module_utils._protocol.applied_keys import ItemsByModule
from ..._ansible import validation
from ..._certificates import issuers
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import CheckContext
from ..._items import unknown_names
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import declared_keys, module_items
from ..._lifecycle.provisioning import first_certificates, item_mistakes
from ..._policy import policy_enforcement
from .findings import Findings, RunOnce
from .public_values import has_gaps, is_gap


@dataclass(repr=False)
class CheckedItem:
    """The result for one item.

    Attributes:
        declaration: The item, unless it has gaps that prevent the checks.
        items: Its valid options for each module of provision.
    """

    findings: Findings = field(default_factory=Findings)
    declaration: Declaration | None = None
    items: ItemsByModule = field(default_factory=dict)


def check(
    written: Mapping[str, Any], default_issuer: object, policy: object, playbook_dir: str, run_once: RunOnce
) -> CheckedItem:
    """Check an evaluated item. ``policy`` is valid, or None."""
    findings = Findings()
    options = _mark_unknown_names(written)
    label = "keyops_keys" if has_gaps(options.get("key")) else _label(options.get("key"))
    issuer = options.get("issuer", default_issuer)
    declaration = Declaration(options)
    skips_issuer = has_gaps(issuer) or (issuer and not _is_valid_issuer(declaration, issuer, label, findings))
    if skips_issuer:
        options = {**options, "issuer": False}  # the rest of the item can still be checked
        declaration = Declaration(options)

    known = {name: value for name, value in options.items() if name != "request" or not is_gap(value)}
    has_valid_names = False
    with findings.collect(label):
        declared_keys.check_option_names({**known, "key": label} if "key" in known else known)
        has_valid_names = True
    if has_gaps(options):
        findings.unchecked.append(f"{label}: the values of an item, because some of them are unknown")
    if has_gaps(options) or not has_valid_names:
        return CheckedItem(findings)

    if skips_issuer and declaration.request.get("path"):
        with findings.collect(label):  # any issuer would give it this certificate, which ``verify`` needs
            certificate = declaration.choose_certificate_path()
            declaration = declaration.derive({**declaration.options, "certificate": certificate})
    items = _read_items(declaration, None if "issuer" in options else issuer, label, findings)
    for item in items["private_key"]:
        _check_generation(item, policy, label, findings)
    for item in items["key_certificate"]:
        of_issuer = run_once(_check_issuer_settings, item["issuer"], item["usage"], policy, playbook_dir)
        findings.advice += of_issuer.advice
        for mistake in of_issuer.mistakes:
            findings.add_mistake(label, mistake)
    with findings.collect(label):
        errors = item_mistakes.find(items, policy)
        unsupported = first_certificates.find_unsupported_keys(items["key_certificate"], items)
        for error in (*errors.values(), *unsupported.values()):
            # This message joins several mistakes, and may repeat one of the generation.
            findings.mistakes = [
                text for text in findings.mistakes if text.removeprefix(f"{label}: ") not in error["message"]
            ]
            findings.add_mistake(label, error["message"])
    return CheckedItem(findings, declaration, items)


def _label(key: object) -> str:
    """Return a key reference for messages, without a pasted secret."""
    if not isinstance(key, str):
        return "keyops_keys"
    forms = (key, key.partition("?")[0])  # a PIN may follow
    return next((form for form in forms if not masking.has_pasted_secret(form)), "keyops_keys")


def _mark_unknown_names(written: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of an item in which names with gaps are marked like those that need facts."""
    options = dict(written)
    for name in unknown_names.OPTIONS:
        if has_gaps(options.get(name)):
            options[name] = unknown_names.UNKNOWN
    if isinstance(options.get("request"), Mapping):
        options["request"] = _mark_unknown_names(options["request"])
    return options


def _is_valid_issuer(item: Declaration, issuer: object, label: str, findings: Findings) -> bool:
    """Record a mistake in an issuer that the item uses, and return whether there is none."""
    if has_gaps(item.written) or item.mistake:
        return True
    earlier = len(findings.mistakes)
    with findings.collect(label):
        issuers.get_issuer(item, None if "issuer" in item.written else issuer)
    return len(findings.mistakes) == earlier


def _check_issuer_settings(issuer: object, usage: str, policy: object, playbook_dir: str) -> Findings:
    """Check the settings that many items share. The mistakes do not name an item yet."""
    findings = Findings()
    with findings.collect(""):
        registry.load(issuer).check_settings(CheckContext(usage, policy, playbook_dir))
    return findings


def _read_items(declaration: Declaration, issuer: object, label: str, findings: Findings) -> ItemsByModule:
    """Return the item as each module validates it, or no item for a module that refuses it."""
    items: dict[str, list[Any]] = {module: [] for module in module_items.SPECS}
    for module, spec in module_items.SPECS.items():
        with findings.collect(label):
            selected = declared_keys.select([declaration], module, issuer, False)
            if selected:
                params, advice = validation.read({"keyops_keys": spec}, {"keyops_keys": selected})
                items[module] = params["keyops_keys"]
                findings.advice += [replace(message, cause=f"{label}: {message.cause}") for message in advice]
        if not items["private_key"]:  # the other modules would repeat its mistake
            break
    if declaration.has_unknown_names:
        items["csr"] = []
        items["private_key"] = [{**item, "request": None} for item in items["private_key"]]
    return items


def _check_generation(item: Any, policy: object, label: str, findings: Findings) -> None:
    if item["state"] == "present" and not item["usage"]:
        text = f"{label}: without usage or purpose, apply refuses it; other playbooks do not"
        findings.add_doubts([text], is_strict=False)
        return
    location = KeyLocation.of_item(item)
    with findings.collect(label):
        if location.file is not None:
            item_mistakes.check_absolute("key", item["key"])
        key_plan.read_key_spec(item, location.kind)
    if policy is None:
        return
    with findings.collect(label):
        findings.advice += policy_enforcement.check_private_key(policy, [item])
    if item["state"] == "present" and not item["algorithm"]:
        default = DEFAULT_BY_USAGE[item["usage"]]
        findings.unchecked.append(f"{label}: the policy's algorithms, because an existing key need not be {default}")
