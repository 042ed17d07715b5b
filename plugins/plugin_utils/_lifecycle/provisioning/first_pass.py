# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run a provisioning pass around the missing keys that must not be generated as declared.

first_certificates.py decides which these are. Only the host knows which keys are missing, so the pass starts as if
there were none, and starts again without them, or with them staged, if the host holds any.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._lifecycle.rotation import rotation_files
from ....module_utils._protocol.applied_keys import HeldKey, ItemsByModule, Preparation
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.failures import Failure
from ..._ansible.managed_host import ManagedHost
from ..._ansible.outcomes import Outcome
from ..._custody.archive import lost_keys
from ..operations.batch_connection import BatchConnection, KeysHeld
from . import first_certificates, item_mistakes
from .pass_results import PassOutcome
from .provisioning_pass import PassSettings, ProvisioningPass, list_new_keys


@dataclass(frozen=True)
class Provisioning:
    """The keys of one pass. ``connection`` is that of ``host``.

    Attributes:
        mistakes: By location, a mistake outside a key's item because of which the key must not be generated.
        is_checked: The caller has made these checks, as for successors, so the pass runs as it is.
    """

    host: ManagedHost
    connection: BatchConnection
    items: ItemsByModule = field(repr=False)
    settings: PassSettings
    mistakes: Mapping[str, ErrorRow] = field(default_factory=dict)
    is_checked: bool = False

    @property
    def unstaged_keys(self) -> list[str]:
        """The keys that need an archive, whether or not they can get one, and those that may be refused."""
        return [
            *(item["key"] for item in self.items["key_archive"]),
            *self.settings.unarchivable,
            *self.settings.refusals,
        ]

    def start_pass(self, staged_paths: Mapping[str, str]) -> ProvisioningPass:
        """Return a pass in which these keys, given by their final paths, are staged."""
        items = first_certificates.stage_items(self.items, staged_paths)
        return ProvisioningPass(self.host, self.connection, items, self.settings)


@dataclass(frozen=True)
class Provisioned:
    """What provisioning has done.

    Attributes:
        staged: The keys that remain staged.
        published: The staged keys that were moved to their paths.
    """

    outcome: PassOutcome
    staged: Sequence[str] = ()
    published: Sequence[str] = ()


def provision(job: Provisioning) -> Provisioned:
    """Run the pass for all keys that may proceed. Its first call also fetches their certificates."""
    if job.is_checked:
        return Provisioned(job.start_pass({}).run())
    host = job.host
    items = job.items
    mistakes = item_mistakes.merge(item_mistakes.find(items, host.policy), job.mistakes)
    preparation = Preparation(certificates=list_certificate_paths(items["private_key"]))
    if host.check_mode:  # the certification finds the issuers' mistakes
        provisioned = _run_pass(job, job.start_pass({}), preparation)
        _check_new_keys(job, provisioned.outcome, mistakes)
        return provisioned

    locations = [item["key"] for item in items["private_key"]]
    expected = lost_keys.find_expected_keys(host, locations)
    candidates = first_certificates.list_candidates(items, expected.in_task)
    issuer_errors = first_certificates.find_issuer_errors(
        candidates, host.policy, host.playbook_dir, decrypt=False, ca_obstacles=job.settings.ca_obstacles
    )
    issuer_errors.update(first_certificates.find_unsupported_keys(candidates, items))
    staged_paths = first_certificates.find_staged_paths(candidates, job.unstaged_keys)
    ordinary = [item for item in candidates if not rotation_files.is_successor_name(item["certificate"])]
    refusals = first_certificates.find_policy_refusals(ordinary, host.policy, host.playbook_dir)
    to_hold = {*issuer_errors, *refusals, *staged_paths}
    replaceable = {item["key"] for item in items["private_key"] if item["lost"] == "replace"}
    irreplaceable = set(expected.in_task) - replaceable  # a lost key is reported as lost
    mistaken = mistakes.keys() - irreplaceable
    preparation["new_keys"] = first_certificates.build_checks(items, candidates, to_hold, mistaken, irreplaceable)
    try:
        return _run_pass(job, job.start_pass({}), preparation)
    except KeysHeld as interruption:
        for row in interruption.held:
            if row["key"] in refusals and not row["has_certificate"]:
                issuer_errors.setdefault(row["key"], refusals[row["key"]])
        host_errors = {row["key"]: row["error"] for row in interruption.held if row["error"]}
        errors = item_mistakes.merge(mistakes, item_mistakes.merge(host_errors, issuer_errors))
        return _provision_around(job, interruption.held, errors, staged_paths)


def foresee(job: Provisioning) -> None:
    """Have the next call fetch all that ``provision`` needs if it finds nothing to change."""
    job.connection.preparation = Preparation(certificates=list_certificate_paths(job.items["private_key"]))
    job.start_pass({}).foresee()


def list_certificate_paths(items: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Return the certificate path of each item of private_key that is to exist and has one."""
    return {item["key"]: item["certificate"] for item in items if item["certificate"] and item["state"] == "present"}


def _run_pass(job: Provisioning, key_pass: ProvisioningPass, preparation: Preparation) -> Provisioned:
    job.connection.preparation = preparation
    outcome = key_pass.run()
    job.connection.preparation = Preparation()  # the pass may have made no call
    return Provisioned(outcome)


def _check_new_keys(job: Provisioning, outcome: PassOutcome, mistakes: Mapping[str, ErrorRow]) -> None:
    """In check mode, add a failure for each new key that a real run would refuse, and no step has reported."""
    if outcome.fatal:
        return
    new_keys = list_new_keys(outcome.generated).difference(outcome.errors)
    errors = _find_outdated_staged_keys(job, new_keys)
    errors.update({key: error for key, error in mistakes.items() if key in new_keys})
    if errors:
        outcome.fail_keys(errors, Failure.of_keys(errors))


def _find_outdated_staged_keys(job: Provisioning, new_keys: Collection[str]) -> dict[str, ErrorRow]:
    """Return an error for each new key that an earlier run has staged with other options."""
    items = job.items
    candidates = [item for item in first_certificates.list_candidates(items, ()) if item["key"] in new_keys]
    staged_paths = first_certificates.find_staged_paths(candidates, job.unstaged_keys)
    if not staged_paths:
        return {}

    key_pass = job.start_pass(staged_paths)
    key_pass.exclude_keys([item["key"] for item in items["private_key"]])  # that leaves the staged paths
    return first_certificates.find_outdated_keys(key_pass.run_generation().errors, staged_paths.values())


def _provision_around(
    job: Provisioning, held: Sequence[HeldKey], obstacles: Mapping[str, ErrorRow], staged_paths: Mapping[str, str]
) -> Provisioned:
    """Run the pass without the held keys that cannot be certified, and with the others staged."""
    errors: dict[str, ErrorRow] = {}
    to_stage = {}
    for row in held:
        key = row["key"]
        error = obstacles.get(key)
        if error:
            errors[key] = error
        elif key in staged_paths:
            to_stage[key] = staged_paths[key]

    key_pass = job.start_pass(to_stage)
    key_pass.exclude_keys(errors)
    # A staged key's certificate is new, and not yet at its final path.
    unstaged = [item for item in job.items["private_key"] if item["key"] not in to_stage]
    rotation_dirs = {os.path.dirname(os.path.dirname(path)) for path in to_stage.values()}
    directories = sorted(rotation_dirs.union(map(os.path.dirname, to_stage)))
    preparation = Preparation(certificates=list_certificate_paths(unstaged), directories=directories)
    provisioned = _run_pass(job, key_pass, preparation)

    outcome = provisioned.outcome
    first_certificates.explain_moved_keys(outcome, to_stage.values())
    first_certificates.explain_outdated_keys(outcome, to_stage.values())
    if errors:
        first_certificates.report_held_keys(outcome, errors)

    certified = _list_certified(outcome)
    final_paths = {staged_path: key for key, staged_path in to_stage.items() if staged_path in certified}
    if final_paths:
        _publish(job.connection, outcome, final_paths)
    first_certificates.report_final_paths(outcome, to_stage)
    unfinished = [key for key, staged_path in to_stage.items() if staged_path not in final_paths]
    return replace(
        provisioned, staged=unfinished, published=[key for key in final_paths.values() if key not in outcome.errors]
    )


def _list_certified(outcome: PassOutcome) -> set[str | None]:
    """Return the keys that have a valid certificate after the pass."""
    valid = [row for row in outcome.certificate_rows if not row["error"]]
    return {row["key"] for row in valid if row["changed"] or not row["problem"]}


def _publish(connection: BatchConnection, outcome: PassOutcome, final_paths: Mapping[str, str]) -> None:
    """Move completed files from their staged paths into service, and add that to the outcome."""
    published: Outcome[None] = Outcome.attempt(lambda: connection.publish(final_paths))
    outcome.further.append(replace(published, changed=published.failure is None))
    if published.failure:
        outcome.errors.update(dict.fromkeys(final_paths, published.failure.build_row()))
    if outcome.certified and published.failure is None:
        installed = {final_paths.get(key, key): text for key, text in outcome.certified.installed.items()}
        outcome.certified = replace(outcome.certified, installed=installed)
