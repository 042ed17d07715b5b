# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys that an item's ``match`` declares are archived unless they sign, and are left as they are."""

from __future__ import annotations

from collections.abc import Iterator

from simulation.application import APPLICATION_HOST
from simulation.checks.transition import Transition, require


def _list_matches(step: Transition) -> list[str]:
    """Return the paths of the matches before the run."""
    application = step.world.application
    return [path for path in step.before.files if application and application.is_match(path)]


def check_good_matches_are_archived(step: Transition) -> Iterator[str]:
    """Require that ``archive`` and ``provision`` archive each good match if they succeed, or refuse a bad one.

    A failed run may name a good match instead, as when the policy refuses it. Extra variables may select other hosts.
    """
    is_selected = step.run.limit in (None, APPLICATION_HOST) and not step.run.variables
    if not step.run.includes("archive", "provision") or step.run.check_mode or not is_selected:
        return
    matches = _list_matches(step)
    good = {copy.path: copy.key for copy in step.before.copies if copy.path in matches and not copy.key.signs}
    has_refused = any(path in step.outcome.message for path in matches if path not in good)
    has_fault = step.fault is not None and step.fault.has_struck
    if not step.is_success_of(step.run.playbook) and (has_fault or not has_refused):
        return

    everyone = step.world.office.agents.values()
    for path, key in good.items():
        if key.is_loss_accepted or path in step.outcome.message:
            continue
        require(step.after.vault.can_open(key.key_id, everyone), "match: not archived", f"{key.name} in {path}")
        yield f"match: a good key is in the vault after {'a refusal' if has_refused else step.run.playbook}"


def check_signing_matches_are_not_archived(step: Transition) -> Iterator[str]:
    """Require that the vault has no match with a certificate for signing, even after a failed or killed run."""
    matches = _list_matches(step)
    for copy in step.before.copies:
        if copy.path in matches and copy.shows_signing and not step.before.vault.is_archived(copy.key.key_id):
            require(not step.after.vault.is_archived(copy.key.key_id), "2: signing key", f"{copy.path} was archived")
            yield "match: a signing key is not archived"


def check_matches_are_unchanged(step: Transition) -> Iterator[str]:
    """Require that no run but ``retire_host`` changes or removes a match."""
    if step.run.playbook == "retire_host" and APPLICATION_HOST in step.run.list_named_hosts():
        return
    for path in _list_matches(step):
        require(step.after.files.get(path) == step.before.files[path], "match: changed", path)
        yield f"match: {step.run.playbook} leaves a file as it is"
