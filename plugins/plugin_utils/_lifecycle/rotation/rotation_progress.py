# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a run has done with each key so far, and what Ansible must do before it continues.

A rotation stops where only Ansible can go on: at the user's task files, a CA on another host, the service manager and
handlers. The routine runs those, and then calls applied_keys again with this state and their results. All facts
are read anew; this state only keeps a run from repeating what has failed, and from rotating a key twice.
"""

from __future__ import annotations

import collections
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any, TypedDict

from ....module_utils._base.errors import IssuerRefused, KeyopsError
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol import disk_keys
from ....module_utils._protocol.common import ErrorRow, MessageRow, RemedyRow
from ....module_utils._protocol.key_certificate import HeldRow, WaitingRow
from ....module_utils._protocol.key_rotation_info import OldKeyRow, Row
from ..._certificates import ca_lineages
from ..._certificates.ca_dependants import Dependant
from ..provisioning.service_outcomes import Notification

#: The most groups of keys that one run tries again. Each attempt may interrupt their service.
_MAX_RETRIES = 8
#: The passes of a run over the keys on shared HSMs (shared_switches.py).
FIRST_PASS, JOINING_PASS, SWITCHING_PASS = range(3)


#: The return value ``progress``, which only ``Progress.load`` interprets. Playbooks and filters read some members.
DumpedProgress = Mapping[str, object]


class Previous(TypedDict, total=False):
    """The option ``previous``: the state of the last call, and the results of what the role has done since."""

    progress: DumpedProgress
    starts_ca_pass: bool
    #: By the key in a waiting row, why it has got no certificate.
    certify_problems: dict[str, str]
    #: The steps that they offer.
    certify_remedies: dict[str, list[RemedyRow]]
    held: dict[str, HeldRow]
    #: Present if services were requested.
    notification: Notification


@dataclass
class Requests:
    """What the role must do after this task.

    Attributes:
        waiting: The rows of key_certificate whose issuers need tasks.
        served: The keys whose services must be brought up to date.
        announced: The keys among them that were switched.
        creates_vault: Whether the next task may create the vault.
        resumes: Whether applied_keys must run again afterwards.
    """

    waiting: list[WaitingRow] = field(default_factory=list)
    served: list[str] = field(default_factory=list)
    announced: list[str] = field(default_factory=list)
    creates_vault: bool = False
    resumes: bool = False


@dataclass
class KeyProgress:
    """What this run has done with one key.

    Attributes:
        outcome: ``rotated``, ``renewed``, ``waiting``, ``delivered``, ``overtaken``, ``unconfirmed`` or
            ``unobserved``; empty for none of these.
        key_id: The ID of the key that this run has activated, and not replaced with the old one again.
        is_stopped: No further step is taken for the key.
        is_replaced: This run has given the key a successor or a certificate, and gives it no other.
        is_withheld: Its replacement is refused, so this run renews its certificate, even if it has a successor.
        is_optional: Only an edit of its issuer has caused its order, so a failure of that is advice.
        asked: The fingerprint of the key's files when tasks were asked for its certificate.
        refusal: Why those tasks have failed, if they have.
        refusal_remedies: The steps that ``refusal`` offers.
        held: The request for its next certificate, if the CA holds it for approval or has denied it.
        awaited_request: The reference of that request, if the key has failed only because it cannot wait for it.
        is_confirmed: Its services have been observed with the key in use.
        has_stopped_services: That is only because they are stopped, and may yet need the old key.
        may_serve_old_key: They have been notified without a failure, but may still use the old key.
        doubt: Why a service that its item does not name may still use the stolen key that it has replaced.
        is_served: The role services has been asked to bring the key's present files into service.
        served_key_id: The ID of the key that was in use then.
        is_shown: Its plan has been printed.
        not_notified: By name, why a service of the key was not notified.
        awaited: The hosts of its shared HSM for which its switch waits.
        postponement: Why that switch is left to a later run, with the remedy.
    """

    outcome: str = ""
    key_id: str | None = None
    error: ErrorRow | None = None
    is_stopped: bool = False
    is_replaced: bool = False
    is_withheld: bool = False
    is_optional: bool = False
    asked: str | None = None
    refusal: str | None = None
    refusal_remedies: list[RemedyRow] = field(default_factory=list)
    held: HeldRow | None = None
    awaited_request: str = ""
    is_confirmed: bool = False
    has_stopped_services: bool = False
    may_serve_old_key: bool = False
    doubt: MessageRow | None = None
    is_served: bool = False
    served_key_id: str | None = None
    is_shown: bool = False
    not_notified: dict[str, str] = field(default_factory=dict)
    awaited: list[str] = field(default_factory=list)
    postponement: MessageRow | None = None

    @property
    def is_rotated(self) -> bool:
        """Whether this run has put a new key in use, even if no server is known to have loaded it."""
        return self.outcome == "rotated" or (self.outcome == "unconfirmed" and self.key_id is not None)

    def explain_refusal(self) -> IssuerRefused:
        """Return the error for a key whose issuer's tasks have failed."""
        return IssuerRefused(str(self.refusal), Remedy(steps=tuple(self.refusal_remedies)))


@dataclass
class Progress:
    """The state of one run on one host.

    Attributes:
        results: The rows of key_rotation_info, as the run has first found the keys.
        expires: By key reference, when the certificate that was last inspected expires; None if the key has none.
        key_ids: For each ID that the user has named, whether the host or the vault knows it.
        unrecorded: The due decryption keys that the vault did not know on this host when the run began.
        fresh_key_ids: The successors that this run has generated.
        removed: The old keys that this run has removed.
        recorded: By key reference, whether this run has ``archived`` or ``registered`` a key that the vault lacked.
        retries: The groups of rejected keys that have yet to be tried apart from the others.
        errors: By subject, the problems that are no single key's.
        outdated: The keys whose services or copies were out of date when the run began, until that is reported.
        leaves_outdated: Whether the role notifies those at its end, together with the keys of the upkeep.
        crls: Whether a task must renew the CRL of a CA on a token or another host.
        disks: The rows of disk_keys, once it has run.
        shared: For each key on a shared HSM, the ID of the successor that this host is ready for; or empty. Check mode
            generates none, so there it is the ID of the key itself.
        shared_pass: The present pass over those keys.
        names: By key reference, the names that the inventory leaves to the host's facts.
        needs_pass: Whether the role must start the next pass, once all hosts have finished this one.
        dependants: By reference, the keys whose issuer is a CA on a host.
        ca_level: The present pass over those keys (ca_passes.py); 0 until their CAs have been asked.
        reopened: The keys with which this task starts such a pass.
        instructions: What the operator must do for each successor that the run has left waiting.
        remedies: The steps that ``instructions``, ``lost`` and ``results`` offer.
    """

    is_first: bool = True
    results: list[Row] = field(default_factory=list)
    expires: dict[str, str | None] = field(default_factory=dict)
    key_ids: dict[str, bool] = field(default_factory=dict)
    lost: str | None = None
    keys: dict[str, KeyProgress] = field(default_factory=dict)
    unrecorded: list[str] = field(default_factory=list)
    fresh_key_ids: list[str] = field(default_factory=list)
    removed: list[OldKeyRow] = field(default_factory=list)
    recorded: dict[str, str] = field(default_factory=dict)
    retries: list[list[str]] = field(default_factory=list)
    retry_count: int = 0
    errors: dict[str, ErrorRow] = field(default_factory=dict)
    outdated: list[str] = field(default_factory=list)
    leaves_outdated: bool = False
    crls: bool = False
    disks: list[disk_keys.Row] | None = None
    shared: dict[str, str] = field(default_factory=dict)
    shared_pass: int = FIRST_PASS
    names: dict[str, Mapping[str, Any]] = field(default_factory=dict)
    needs_pass: bool = False
    dependants: dict[str, Dependant] = field(default_factory=dict)
    ca_level: int = 0
    reopened: list[str] = field(default_factory=list)
    instructions: list[str] = field(default_factory=list)
    remedies: list[RemedyRow] = field(default_factory=list)
    requests: Requests = field(default_factory=Requests)

    def of(self, key: str) -> KeyProgress:
        """Return the progress of a key."""
        return self.keys.setdefault(key, KeyProgress())

    def read_ca(self, key: str) -> tuple[list[str], ca_lineages.Subject | None]:
        """Return the present lineage and subject of a key's CA on a host; empty until the key's pass has begun."""
        dependant = self.dependants.get(key)
        if dependant is None or self.ca_level < dependant["level"]:
            return [], None
        return ca_lineages.read(dependant["ca"])

    def has_further_level(self) -> bool:
        """Return whether any key is below more intermediate CAs than the passes so far have settled."""
        return any(dependant["level"] > self.ca_level for dependant in self.dependants.values())

    def fail(self, key: str, error: ErrorRow | KeyopsError) -> None:
        """Stop a key, and keep its first problem."""
        progress = self.of(key)
        progress.is_stopped = True
        if progress.error is None:
            progress.error = error.build_row() if isinstance(error, KeyopsError) else error

    def list_errors(self) -> dict[str, ErrorRow]:
        """Return all problems, by key reference or subject."""
        by_key = {key: progress.error for key, progress in self.keys.items() if progress.error}
        return {**by_key, **self.errors}

    def dump(self) -> DumpedProgress:
        """Return the state as JSON values."""
        return asdict(self)

    @classmethod
    def load(cls, dumped: DumpedProgress) -> Progress:
        """Return the state that ``dump`` has described."""
        members: dict[str, Any] = dict(dumped)
        keys = {key: KeyProgress(**values) for key, values in members.pop("keys", {}).items()}
        requests = Requests(**members.pop("requests", {}))
        return cls(keys=keys, requests=requests, **members)


def resume(previous: Previous, services: Mapping[str, Collection[str]]) -> Progress:
    """Return the state of an earlier task, updated with the results of what the role has done since.

    Args:
        previous: The option ``previous``.
        services: By key reference, the names of the key's services.
    """
    progress = Progress.load(previous["progress"])
    requests = progress.requests
    progress.requests = Requests()
    progress.is_first = False
    progress.reopened = []
    if previous.get("starts_ca_pass"):
        progress.needs_pass = False  # the keys on shared HSMs stay in their pass, and ask for the next one again
        return progress
    if progress.needs_pass:
        progress.needs_pass = False
        progress.shared_pass += 1
        return progress

    certify_problems = previous["certify_problems"]
    for row in requests.waiting:
        progress.of(row["declared_key"]).held = previous.get("held", {}).get(str(row["key"]))
        if row["key"] in certify_problems:
            message = f"No certificate for {row['key']}: {certify_problems[row['key']]}"
            progress.of(row["declared_key"]).refusal = message
            steps = previous.get("certify_remedies", {}).get(str(row["key"]), [])
            progress.of(row["declared_key"]).refusal_remedies = steps
    if requests.served:
        _apply_notification(progress, requests, previous["notification"], services)
    return progress


def _apply_notification(
    progress: Progress, requests: Requests, notification: Notification, services: Mapping[str, Collection[str]]
) -> None:
    """Record with which keys the services were observed, and which they have rejected."""
    for key in requests.served:
        progress.of(key).not_notified = notification["not_notified"].get(key, {})
        if key in notification["errors"]:
            progress.fail(key, notification["errors"][key])
            progress.of(key).outcome = ""
            if key in notification["restored"]:
                progress.of(key).key_id = None
        elif key in notification["confirmed"]:
            progress.of(key).is_confirmed = True
            progress.of(key).has_stopped_services = key in notification["stopped"]
        elif key in notification["doubts"] and key in requests.announced:
            progress.of(key).is_confirmed = True
            progress.of(key).may_serve_old_key = True
        elif key in notification["doubts"]:
            progress.of(key).outcome = "unconfirmed"
            progress.of(key).is_stopped = True

    # A key that could not be restored may have failed only because of one that was.
    recovered_services: set[str] = set()
    for key in notification["recovered"]:
        recovered_services.update(services.get(key, ()))
    unrestored = [key for key in notification["errors"] if key not in notification["restored"]]
    bystanders = [key for key in unrestored if recovered_services.intersection(services.get(key, ()))]
    if bystanders:
        progress.retries.append(bystanders)

    renewed = [key for key in notification["recovered"] if progress.of(key).is_replaced]
    suspects = _select_sharing(renewed, services)
    if suspects:
        middle = len(suspects) // 2
        progress.retries += [suspects[:middle], suspects[middle:]]


def _select_sharing(keys: list[str], services: Mapping[str, Collection[str]]) -> list[str]:
    """Return those of the keys that have a service in common with another of them."""
    counts: collections.Counter[str] = collections.Counter()
    for key in keys:
        counts.update(set(services.get(key, ())))
    return [key for key in keys if any(counts[name] > 1 for name in services.get(key, ()))]


def start_retry(progress: Progress) -> None:
    """Let the next group of rejected keys start again.

    If a service rejects one key, it fails for all the keys that it was given together. The keys are therefore tried
    again in halves, so that the others are renewed.
    """
    if not progress.retries or progress.retry_count >= _MAX_RETRIES:
        progress.retries.clear()
        return
    progress.retry_count += 1
    for key in progress.retries.pop(0):
        progress.keys[key] = KeyProgress(is_shown=True)
        progress.outdated.append(key)
