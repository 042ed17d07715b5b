# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the mistakes in a key's CSR and service options that need neither the key nor the host.

Each check is one that a module makes later, so nothing that the modules accept is refused here. The checks that need
the host are in module_utils/_lifecycle/rotation/new_keys.py.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import cast

from ....module_utils._base import remedies
from ....module_utils._base.algorithms import DEFAULT_BY_USAGE, NONSIGNING
from ....module_utils._base.errors import OptionError
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import Remedy
from ....module_utils._lifecycle.certification import own_files, verify_option
from ....module_utils._protocol import csr, key_services, private_key
from ....module_utils._protocol.applied_keys import ItemsByModule
from ....module_utils._protocol.common import ErrorRow

#: A function that raises OptionError for a mistake.
_Check = Callable[[], object]


def find(items: ItemsByModule, policy: object) -> dict[str, ErrorRow]:
    """Return, by key reference, one error that names all mistakes in the key's items."""
    usages = {item["key"]: item["usage"] for item in items.get("private_key", ())}
    algorithms = {item["key"]: item["algorithm"] for item in items.get("private_key", ())}
    found: dict[str, list[OptionError]] = defaultdict(list)
    predictions: list[csr.KeyItem | csr.Row] = []
    for item in items.get("csr", ()):
        usage = item["usage"] or usages.get(item["key"])
        mistakes = _list_csr_mistakes(item, usage)
        found[item["key"]] += mistakes
        if policy is not None:
            predictions.append(item if mistakes else _predict_csr(item, usage, algorithms.get(item["key"])))
    for item in items.get("private_key", ()):
        # Usually these are the options of the item's CSR again.
        if item["request"] is not None and not found[item["key"]]:
            found[item["key"]] += _run_checks(partial(_check_stored_csr, item))
    for item in items.get("key_certificate", ()):
        found[item["key"]] += _run_checks(partial(check_absolute, "certificate", item["certificate"]))
    for item in items.get("key_services", ()):
        found[item["key"]] += _run_checks(*_list_service_checks(item))

    errors: dict[str, ErrorRow] = {}
    for key, mistakes in found.items():
        if mistakes:
            steps = remedies.list_steps(mistake.remedy for mistake in mistakes)
            errors[key] = OptionError("; ".join(map(str, mistakes)), Remedy(steps=tuple(steps))).build_row()
    if not predictions:
        return errors

    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from ..._policy import policy_enforcement

    return merge(errors, policy_enforcement.find_csr_refusals(policy, items["csr"], predictions))


def merge(mistakes: Mapping[str, ErrorRow], others: Mapping[str, ErrorRow]) -> dict[str, ErrorRow]:
    """Return the errors of both mappings. A key that is in both gets both messages, and the class of its mistakes."""
    merged = {**others, **mistakes}
    for key in mistakes.keys() & others.keys():
        if others[key]["message"] in mistakes[key]["message"]:
            continue
        merged[key] = {
            "class": mistakes[key]["class"],
            "message": f"{mistakes[key]['message']}; {others[key]['message']}",
        }
        if steps := remedies.list_steps([remedies.read(mistakes[key]), remedies.read(others[key])]):
            merged[key]["remedies"] = steps
    return merged


def _run_checks(*checks: _Check) -> list[OptionError]:
    """Run all checks, and return the errors of those that fail."""
    errors = []
    for check in checks:
        try:
            check()
        except OptionError as error:
            errors.append(error)
    return errors


def _list_csr_mistakes(item: csr.KeyItem, usage: str | None) -> list[OptionError]:
    """Return the mistakes in an item of csr. Without a usage, the options that depend on it are not checked."""
    # Not at the top: loading X.509 support takes about 50 ms, and not every key has a CSR.
    from ....module_utils._pki.usage import alternative_names, csr_profiles, usages

    checks: list[_Check] = [partial(csr_profiles.read_subject, item)]
    checks += [partial(alternative_names.parse, name) for name in item["subject_alt_name"]]
    if usage:
        checks.append(partial(usages.list_extended_key_usages, usage, item["extended_key_usage"]))
    errors = _run_checks(*checks)
    if usage and not errors and not _may_use_stored_csr(item, usage):
        # The key's ID and algorithm decide nothing about the validity of the options.
        errors = _run_checks(partial(csr_profiles.build_desired_content, item, usage, "", ""))
    return errors + _run_checks(partial(_check_csr_file, item))


def _may_use_stored_csr(item: csr.KeyItem, usage: str) -> bool:
    """Return whether an item without names is valid, because the key's store may keep a CSR that has them."""
    has_names = bool(item["subject"] or item["subject_alt_name"])
    return not has_names and usage in NONSIGNING and KeyLocation.parse(item["key"]).capabilities.enforces_key_attributes


def _predict_csr(item: csr.KeyItem, usage: str | None, algorithm: str | None) -> csr.KeyItem | csr.Row:
    """Return the parts of a valid item's CSR that the policy can evaluate. private_key checks the algorithm."""
    if not usage or _may_use_stored_csr(item, usage):
        return item
    # Not at the top: loading X.509 support takes about 50 ms.
    from ....module_utils._pki.usage import csr_profiles

    content = csr_profiles.build_desired_content(item, usage, "", algorithm or "")
    row = {**content.describe(), "usage": usage, "algorithm": None}
    if usage == "key_transport" and not algorithm:
        row["key_usage"] = None  # the key may exist, and the bits of ML-KEM differ from those of RSA
    return cast(csr.Row, row)


def _check_stored_csr(item: private_key.KeyItem) -> None:
    """Raise OptionError if a token could not sign the CSR that it is to sign while it generates the key."""
    usage = item["usage"]
    is_stored = KeyLocation.parse(item["key"]).capabilities.enforces_key_attributes
    if item["request"] is None or item["state"] != "present" or not usage or not is_stored:
        return
    # Not at the top: key files need no token code.
    from ....module_utils._stores.tokens import stored_csrs

    stored_csrs.check_csr_options(item["request"], usage, item["algorithm"] or DEFAULT_BY_USAGE[usage])


def _check_csr_file(item: csr.KeyItem) -> None:
    """Raise OptionError if the path or the mode of a CSR is invalid."""
    check_absolute("path", item["path"])
    if item["path"] == item["key"]:
        raise own_files.explain_key_file("path", item["path"])
    if item["mode"] is not None:
        # Not at the top: few CSRs have a mode, and the flow loads the stores.
        from ....module_utils._tasks.csr import parse_mode

        parse_mode(item["mode"])


def _list_service_checks(item: key_services.KeyItem) -> Iterator[_Check]:
    """Yield the checks for an item of key_services."""
    copies = {"leaf": item["leaf"], "chain": item["chain"], "fullchain": item["fullchain"]}
    for option, path in copies.items():
        yield partial(check_absolute, option, path)
    yield partial(check_absolute, "ca_file", item["ca_file"])
    yield partial(check_absolute, "crl_file", item["crl_file"])
    if item["verify"] is not None:
        yield partial(verify_option.check, item["verify"], bool(item["certificate"]))


def check_absolute(option: str, path: str | None) -> None:
    """Raise OptionError for a relative path. Only the host can expand a leading ``~`` or ``$``."""
    if path and not path.startswith(("/", "~", "$")):
        raise OptionError(f"{option}: {path!r} is not an absolute path")
