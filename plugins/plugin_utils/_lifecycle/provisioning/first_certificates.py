# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which missing keys provisioning may generate as they are declared, before it spends anything on them.

- A key whose item has a mistake (item_mistakes.py) is neither generated nor replaced.
- A key whose issuer is unusable, or whose CSR or certificate could not be signed or written, is not generated.
  Neither is one whose first certificate the policy would refuse because of the CA's key.
- A combined file with ``rotation_dir`` is *staged*: key and certificate are written below that directory, and the file
  is moved to its path once it is complete. A service that loads a whole directory never finds a key alone.

Only the host knows which keys are missing. It checks that in the first call, and starts nothing if a key is affected.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import FileMissing, KeyExists, KeyNotFound, KeyopsError
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.key_access import key_bundles
from ....module_utils._lifecycle.rotation import rotation_files
from ....module_utils._protocol.applied_keys import ItemsByModule, NewKeyCheck
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_certificate import KeyItem
from ..._ansible.failures import Failure
from ..._certificates import issuers
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import CheckContext, SubjectKey
from .pass_results import PassOutcome


def list_candidates(items: ItemsByModule, expected: Collection[str]) -> list[KeyItem]:
    """Return the items of key_certificate whose key the pass would generate if it were missing.

    Args:
        expected: The locations at which the vault expects an archived key. A missing key is lost there.
    """
    generated = {item["key"] for item in items["private_key"]}.difference(expected)
    candidates = []
    for item in items["key_certificate"]:
        if not item["issuer"] or item["key"] not in generated:
            continue
        issuers.validate_issuer(item["issuer"], str(item["key"]))
        candidates.append(item)

    # An ACME account key that the same pass generates cannot be checked before it. The type of a key always can.
    unsupported = find_unsupported_keys(candidates, items)
    checkable = []
    for item in candidates:
        if item["key"] in unsupported or generated.isdisjoint(registry.load(item["issuer"]).list_own_keys()):
            checkable.append(item)
    return checkable


def find_issuer_errors(
    items: Sequence[KeyItem],
    policy: object,
    playbook_dir: str,
    decrypt: bool,
    ca_obstacles: Mapping[str, FileMissing] | None = None,
) -> dict[str, ErrorRow]:
    """Return, by key reference, why an item's issuer will not provide an acceptable certificate.

    Args:
        decrypt: Also verify the passphrases of the issuers' keys, which is slow.
        ca_obstacles: See ``CheckContext``.
    """
    checked: list[tuple[object, str | None, ErrorRow | None]] = []
    errors = {}
    for item in items:
        issuer = item["issuer"] or {}
        known = [error for other, usage, error in checked if other == issuer and usage == item["usage"]]
        error = known[0] if known else None
        if not known:
            try:
                registry.load(issuer).check(
                    CheckContext(item["usage"], policy, playbook_dir, decrypt, ca_obstacles or {})
                )
            except KeyopsError as refusal:
                error = refusal.build_row()
            checked.append((issuer, item["usage"], error))
        if error:
            errors[str(item["key"])] = error
    return errors


def find_policy_refusals(items: Sequence[KeyItem], policy: object, playbook_dir: str) -> dict[str, ErrorRow]:
    """Return, by key reference, why the policy would refuse the key of an item's CA for its first certificate."""
    if policy is None:
        return {}
    checked: list[object] = []  # a dictionary cannot be hashed
    refusals: list[ErrorRow | None] = []
    errors = {}
    for item in items:
        issuer = item["issuer"] or {}
        if issuer not in checked:
            checked.append(issuer)
            refusals.append(find_policy_refusal(issuer, policy, playbook_dir))
        refusal = refusals[checked.index(issuer)]
        if refusal:
            errors[str(item["key"])] = refusal
    return errors


def find_policy_refusal(issuer: object, policy: object, playbook_dir: str) -> ErrorRow | None:
    """Return why the policy would refuse the key of an issuer's CA for a first certificate, if it would."""
    try:
        with messages.hold():  # key_certificate warns
            registry.load(issuer).check_signing_key(policy, playbook_dir, is_first=True)
    except KeyopsError as refusal:
        return refusal.build_row()
    return None


def find_unsupported_keys(candidates: Sequence[KeyItem], items: ItemsByModule) -> dict[str, ErrorRow]:
    """Return, by key reference, why a candidate's issuer cannot certify the key that ``items`` would generate."""
    algorithms = {item["key"]: item["algorithm"] for item in items["private_key"]}
    with_statement = {item["key"] for item in items["csr"] if item.get("possession")}
    errors = {}
    for item in candidates:
        key = str(item["key"])
        subject_key = SubjectKey(algorithms.get(key) or "", key in with_statement)
        try:
            registry.load(item["issuer"]).check_subject_key(subject_key)
        except KeyopsError as error:
            errors[key] = error.build_row()
    return errors


def find_staged_paths(candidates: Sequence[KeyItem], archived: Collection[str]) -> dict[str, str]:
    """Return, by key path, where each combined file with ``rotation_dir`` is completed if it is new.

    An archived key is not staged, because its record and receipt name its location.
    """
    staged_paths = {}
    for item in candidates:
        key = str(item["key"])
        if item["rotation_dir"] and key_bundles.is_requested(item) and key not in archived:
            staged_paths[key] = rotation_files.build_staged_path(key, item["rotation_dir"])
    return staged_paths


def build_checks(
    items: ItemsByModule,
    candidates: Sequence[KeyItem],
    to_hold: Collection[str],
    mistaken: Collection[str],
    expected: Collection[str],
) -> list[NewKeyCheck]:
    """Return what the host must check for each key that is missing.

    Args:
        to_hold: The candidates for which the controller has another plan.
        mistaken: The keys whose items have mistakes.
        expected: The locations at which a missing key is lost, and is not replaced.
    """
    certified = {item["key"]: item for item in candidates}
    requests = {item["key"]: item["path"] for item in items["csr"]}
    checks = []
    for item in items["private_key"]:
        key = item["key"]
        needs_csr = key in requests and key not in expected
        if item["state"] != "present" or not (needs_csr or key in certified or key in mistaken):
            continue
        may_replace = item["regenerate"] not in ("never", "fail") or item["lost"] == "replace"
        check = NewKeyCheck(
            key=key,
            request=certified[key]["path"] if key in certified else requests.get(key, ""),
            certificate=certified[key]["certificate"] if key in certified else "",
            hold=key in to_hold or key in mistaken,
            hold_replacement=may_replace and key in mistaken,
        )
        checks.append(check)
    return checks


def report_held_keys(outcome: PassOutcome, causes: Mapping[str, ErrorRow]) -> None:
    """Add the failure for the keys that were not generated. Its message gives each cause once."""
    errors: dict[str, ErrorRow] = {}
    keys_by_cause: dict[str, list[str]] = {}
    for key, cause in causes.items():
        errors[key] = {**cause, "message": f"{key} was not generated: {cause['message']}"}
        keys_by_cause.setdefault(cause["message"], []).append(key)

    messages = []
    for message, keys in keys_by_cause.items():
        verb = "was" if len(keys) == 1 else "were"
        messages.append(f"{', '.join(keys)} {verb} not generated: {message}")
    error_class = next(iter(causes.values()))["class"]
    steps = remedies.list_steps(map(remedies.read, causes.values()))
    outcome.fail_keys(errors, Failure(". ".join(messages), error_class, remedies=steps))


def stage_items(items: ItemsByModule, staged_paths: Mapping[str, str]) -> dict[str, list[Any]]:
    """Return the modules' lists with the staged paths in place of the final ones. Services keep the final ones."""
    staged_items = dict(items)
    for module in ("private_key", "csr", "key_certificate"):
        staged_items[module] = [_stage_item(item, staged_paths.get(item["key"])) for item in items[module]]
    return staged_items


def _stage_item(item: Mapping[str, Any], staged_path: str | None) -> Mapping[str, Any]:
    if staged_path is None:
        return item
    staged = {**item, "key": staged_path}
    if "certificate" in item:
        staged["certificate"] = staged_path
    if "rotation_dir" in item:
        staged["rotation_dir"] = None
    return staged


def explain_moved_keys(outcome: PassOutcome, staged_paths: Collection[str]) -> None:
    """Reword the failure for each staged key that csr did not find. The pass has just generated it."""
    for staged_path, error in outcome.errors.items():
        if staged_path in staged_paths and error["class"] == KeyNotFound.__name__:
            moved = KeyNotFound(f"{staged_path}: another process has moved it meanwhile", offer("run again", "repeat"))
            outcome.errors[staged_path] = moved.build_row()


def find_outdated_keys(errors: Mapping[str, ErrorRow], staged_paths: Collection[str]) -> dict[str, ErrorRow]:
    """Return a new error for each staged key that private_key has refused because it differs from its item.

    The remedies of private_key are for a key in use, and a rotation would find no key to replace.
    """
    outdated = {}
    for path, error in errors.items():
        if path in staged_paths and error["class"] == KeyExists.__name__:
            remedy = offer("Remove this unused key, and run again", "remove_file", path=path)
            message = f"{path}: an unfinished run has generated this key with other options"
            outdated[path] = KeyExists(message, remedy).build_row()
    return outdated


def explain_outdated_keys(outcome: PassOutcome, staged_paths: Collection[str]) -> None:
    """Reword the failure for each staged key that differs from its item."""
    outcome.errors.update(find_outdated_keys(outcome.errors, staged_paths))


def report_final_paths(outcome: PassOutcome, staged_paths: Mapping[str, str]) -> None:
    """Make the rows name each staged key by its final path. A waiting CSR keeps both paths."""
    final_paths: dict[str | None, str] = {staged_path: key for key, staged_path in staged_paths.items()}
    outcome.errors = {final_paths.get(path, path): error for path, error in outcome.errors.items()}
    for waiting in outcome.waiting:
        waiting["declared_key"] = str(final_paths.get(waiting["key"], waiting["key"]))
    for operation in outcome.list_all():
        for row in operation.rows:
            for member in ("key", "certificate"):
                if row.get(member) in final_paths:
                    row[member] = final_paths[row[member]]
