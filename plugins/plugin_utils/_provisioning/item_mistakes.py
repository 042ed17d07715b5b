# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the mistakes in a key's CSR and service options that need neither the key nor the host.

Each check is one that csr, key_certificate or key_services makes later, so nothing that they accept is refused here.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import partial

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import verify_option
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import csr, key_services
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ErrorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.provisioned_keys import ItemsByModule
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation

#: A function that raises OptionError for a mistake.
_Check = Callable[[], object]


def find(items: ItemsByModule) -> dict[str, ErrorRow]:
    """Return, by key reference, one error that names all mistakes in the key's items."""
    usages = {item["key"]: item["usage"] for item in items.get("private_key", ())}
    messages: dict[str, list[str]] = defaultdict(list)
    for item in items.get("csr", ()):
        messages[item["key"]] += _list_csr_mistakes(item, item["usage"] or usages.get(item["key"]))
    for item in items.get("key_certificate", ()):
        messages[item["key"]] += _run_checks(partial(_check_absolute, "certificate", item["certificate"]))
    for item in items.get("key_services", ()):
        messages[item["key"]] += _run_checks(*_list_service_checks(item))

    errors: dict[str, ErrorRow] = {}
    for key, texts in messages.items():
        if texts:
            errors[key] = {"class": OptionError.__name__, "message": "; ".join(texts)}
    return errors


def merge(mistakes: Mapping[str, ErrorRow], others: Mapping[str, ErrorRow]) -> dict[str, ErrorRow]:
    """Return the errors of both mappings. A key that is in both gets both messages, and the class of its mistakes."""
    merged = {**others, **mistakes}
    for key in mistakes.keys() & others.keys():
        merged[key] = {
            "class": mistakes[key]["class"],
            "message": f"{mistakes[key]['message']}; {others[key]['message']}",
        }
    return merged


def _run_checks(*checks: _Check) -> list[str]:
    """Run all checks, and return the messages of those that fail."""
    messages = []
    for check in checks:
        try:
            check()
        except OptionError as error:
            messages.append(str(error))
    return messages


def _list_csr_mistakes(item: csr.KeyItem, usage: str | None) -> list[str]:
    """Return the mistakes in an item of csr. Without a usage, the options that depend on it are not checked."""
    # Not at the top: loading X.509 support takes about 50 ms, and not every key has a CSR.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
        alternative_names,
        csr_profiles,
        subjects,
        usages,
    )

    checks: list[_Check] = [partial(subjects.read, item["subject"])]
    checks += [partial(alternative_names.parse, name) for name in item["subject_alt_name"]]
    if usage:
        checks.append(partial(usages.list_extended_key_usages, usage, item["extended_key_usage"]))
    messages = _run_checks(*checks)
    if usage and not messages and not _may_use_stored_csr(item, usage):
        # The key's ID and algorithm decide nothing about the validity of the options.
        messages = _run_checks(partial(csr_profiles.build_desired_content, item, usage, "", ""))
    return messages + _run_checks(partial(_check_csr_file, item))


def _may_use_stored_csr(item: csr.KeyItem, usage: str) -> bool:
    """Return whether an item without names is valid, because the key's store may keep a CSR that has them."""
    has_names = bool(item["subject"] or item["subject_alt_name"])
    return not has_names and usage in NONSIGNING and KeyLocation.parse(item["key"]).capabilities.enforces_key_attributes


def _check_csr_file(item: csr.KeyItem) -> None:
    """Raise OptionError if the path or the mode of a CSR is invalid."""
    _check_absolute("path", item["path"])
    if item["path"] == item["key"]:
        raise OptionError(f"path: {item['path']} is a key file; give each CSR a file of its own")
    if item["mode"] is not None:
        # Not at the top: few CSRs have a mode, and the flow loads the stores.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.csr import parse_mode

        parse_mode(item["mode"])


def _list_service_checks(item: key_services.KeyItem) -> Iterator[_Check]:
    """Yield the checks for an item of key_services."""
    copies = {"leaf": item["leaf"], "chain": item["chain"], "fullchain": item["fullchain"]}
    for option, path in copies.items():
        yield partial(_check_absolute, option, path)
    if item["verify"] is not None:
        yield partial(verify_option.check, item["verify"], bool(item["certificate"]))


def _check_absolute(option: str, path: str | None) -> None:
    """Raise OptionError for a relative path. Only the host can expand a leading ``~`` or ``$``."""
    if path and not path.startswith(("/", "~", "$")):
        raise OptionError(f"{option}: {path!r} is not an absolute path")
