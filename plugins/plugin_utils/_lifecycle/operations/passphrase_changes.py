# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Apply the option ``old_passphrase`` before applied_keys opens any key.

The host re-encrypts the files (module_utils/_stores/files/passphrases.py), in one call that only hosts with the option
get. No service is notified, because it may still be configured with the old passphrase.

Check mode leaves the files as they are. The later batches of the task then ask the host to predict their content, and
the tasks for services get the old passphrase.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from ....module_utils._base import option_specs
from ....module_utils._base.errors import PolicyRefused
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._protocol.common import Diff, ErrorRow
from ....module_utils._protocol.passphrases import CHANGE_PASSPHRASES, Change, Row
from ..._ansible import run_files, stray_secrets, validation
from ..._ansible.managed_host import ManagedHost
from ..._ansible.outcomes import Outcome
from ..._items.declarations import Declaration
from .batch_connection import BatchConnection


@dataclass(frozen=True)
class Changed:
    """The outcome for a task's keys.

    Attributes:
        keys: The keys to report as changed.
        errors: By key reference, why a key has kept its old passphrase. The task must skip these keys.
    """

    outcome: Outcome[None] = field(default_factory=Outcome)
    keys: Sequence[str] = ()
    errors: dict[str, ErrorRow] = field(default_factory=dict)


def change(
    host: ManagedHost,
    connection: BatchConnection,
    declared: Sequence[Declaration],
    keys: Collection[str],
) -> Changed:
    """Change the passphrases of those of these keys whose items have the option. ``connection`` is that of ``host``.

    Raises:
        OptionError: A passphrase is not a string.
        HostFailed: The host has failed.
    """
    items = [item for item in declared if item.key in keys and item.has_old_passphrase]
    if not items:
        return Changed()

    changes = {item.key: read_change(item) for item in items}
    errors = _find_policy_refusals(host, items)
    for key, wanted in changes.items():
        if refusal := stray_secrets.find_refusal(key, wanted["passphrase"]):
            errors[key] = refusal.build_row()
    allowed = [item for key, item in changes.items() if key not in errors]
    if not allowed:
        return Changed(errors=errors)

    reply = connection.call(CHANGE_PASSPHRASES, allowed, disks=[])
    errors.update({row["key"]: row["error"] for row in reply.results if row["error"]})
    rewritten = [row for row in reply.results if row["files"]]
    predicted = rewritten if host.check_mode else []
    connection.predicted_passphrases = [changes[row["key"]] for row in predicted]
    known = _note_predictions(host.name, changes, predicted)

    # In check mode, each task of a run finds the same changes. Only the first reports them.
    reported = [row for row in rewritten if not (host.check_mode and row["key"] in known)]
    diff = []
    for row in reported:
        host.show(_describe(host, row, changes[row["key"]]))
        diff += [_build_diff(path, changes[row["key"]]) for path in row["files"]]
    outcome: Outcome[None] = Outcome(reply.changed, diff=diff)
    return Changed(outcome, [row["key"] for row in reported], errors)


def with_current_passphrases(host_name: str, declared: Sequence[Declaration]) -> Sequence[Declaration]:
    """Return the items, with the old passphrase for each key file whose change check mode has only predicted."""
    if not any(item.has_old_passphrase for item in declared):
        return declared
    unapplied = run_files.read(_name_note(host_name)) or {}
    items = []
    for item in declared:
        old_passphrase = item.options.get("old_passphrase")
        is_unapplied = old_passphrase and unapplied.get(item.key)
        items.append(item.derive({**item.options, "passphrase": old_passphrase}) if is_unapplied else item)
    return items


def _note_predictions(host_name: str, examined: Collection[str], predicted: Sequence[Row]) -> Collection[str]:
    """Note for each predicted change whether it includes the key in use. Return the keys that were noted before."""
    name = _name_note(host_name)
    earlier: dict[str, bool] = run_files.read(name) or {}
    note = {key: value for key, value in earlier.items() if key not in examined}
    note.update({row["key"]: row["key"] in row["files"] for row in predicted})
    run_files.write(name, note)
    return earlier


def _name_note(host_name: str) -> str:
    return f"unapplied passphrases {host_name}"


def read_change(item: Declaration) -> Change:
    """Return the change that an item with ``old_passphrase`` asks for, or raise OptionError."""
    spec = option_specs.PASSPHRASE_CHANGE
    given = {name: value for name, value in item.options.items() if name in spec}
    options, _warnings = validation.read(spec, given)  # the other modules warn of the options that stay in use
    return Change(
        key=item.key,
        certificate=options["certificate"],
        rotation_dir=options["rotation_dir"],
        passphrase=options["passphrase"],
        old_passphrase=options["old_passphrase"],
    )


def _find_policy_refusals(host: ManagedHost, items: Sequence[Declaration]) -> dict[str, ErrorRow]:
    """Return an error for each key whose file the policy does not allow to be decrypted, or to be encrypted."""
    # Not at the top: it costs about 50 ms per run, and a play without old_passphrase does not need it.
    from ..._policy import policy_enforcement

    errors = {}
    for item in items:
        is_encrypted = bool(item.options.get("passphrase"))
        try:
            policy_enforcement.check_encryption(host.policy, item.key, item.usage, is_encrypted)
        except PolicyRefused as error:
            errors[item.key] = error.build_row()
    return errors


def _describe(host: ManagedHost, row: Row, applied: Change) -> str:
    verb = "would be" if host.check_mode else "was"
    action = "removed" if applied["passphrase"] is None else "changed"
    return escape_controls(f"{host.name}: the passphrase {verb} {action} for {', '.join(row['files'])}")


def _build_diff(path: str, applied: Change) -> Diff:
    before = "old" if applied["old_passphrase"] else "none"
    after = "none" if applied["passphrase"] is None else "new"
    return Diff(before_header=path, after_header=path, before=f"passphrase: {before}\n", after=f"passphrase: {after}\n")
