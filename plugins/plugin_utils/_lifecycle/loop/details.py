# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a step leaves in its event for later steps and for the results. All of it is JSON, and none of it is secret."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Literal, TypedDict

if TYPE_CHECKING:
    from ....module_utils._protocol import disk_keys, key_archive, key_certificate, key_rotation_info
    from ....module_utils._protocol.common import ErrorRow, MessageRow, RemedyRow
    from ..._certificates.ca_dependants import Dependant
    from ..._items.unknown_names import Names
    from ..provisioning.ca_order import UncheckedCa

#: What a notification has shown: the services have the key, are all stopped, may still use the old key, or nothing.
Confirmation = Literal["confirmed", "stopped", "doubtful", "none"]
#: By the name under which a result has them, the rows of the operations that make keys match their items.
OperationRows = dict[Literal["generated", "archived", "requested", "certified"], list[Any]]


class FoundServices(TypedDict):
    """A key's services and copies, as the run has first found them."""

    is_outdated: bool
    is_pending: bool
    error: ErrorRow | None
    #: The ID of the key, if an earlier run has announced it to them.
    announced_id: str | None


class Details(TypedDict, total=False):
    """The members, by the step that first sets each. ``History.read`` returns the latest values."""

    # FIND, for a key
    level: int
    #: When the certificate in use expires.
    not_after: str | None
    services: FoundServices
    dependant: Dependant
    #: See ``service_outcomes.Cleared``.
    cleared: dict[str, list[str]]
    is_delivered: bool
    #: It is an offline CA's, so it may be absent, and is never generated or corrected.
    is_offline: bool
    is_reencrypted: bool
    #: It is on a shared HSM, and other hosts may take part in its switch.
    meets: bool
    #: It is a due decryption key whose copies on other hosts the vault cannot know.
    may_be_shared: bool

    # FIND, for the host
    #: By key, the names that the inventory leaves to the host's facts.
    names: dict[str, Names]
    #: See ``undeclared_certificates.report``.
    undeclared: dict[str, str | None]
    tokens: Any
    #: By location, the IDs of the keys that the routine has recovered.
    recovered: dict[str, str]

    # PROVIDE, INSTALL and ORDER
    is_generated: bool
    #: The key in use has a new certificate.
    is_certified: bool
    #: The archive cannot be updated, so a later run records the key's new certificate.
    skips_archive: bool
    #: The predicted successor would have all that its switch needs.
    is_complete: bool
    #: The key waits in ``rotation_dir`` for its certificate.
    is_staged: bool
    #: A CSR that needs an errand.
    order: key_certificate.WaitingRow
    #: In check mode, a CA that only an errand can show to exist.
    unchecked_ca: UncheckedCa
    #: The row of key_certificate for a first or corrected certificate that is still to come.
    certificate_row: key_certificate.Row
    held: key_certificate.HeldRow | None
    rows: OperationRows
    matches: list[key_archive.MatchRow]
    #: The keys in whose archive records nothing but the certificates has changed.
    only_new_certificates: list[str]
    #: By the path of an age identity file, its recipients.
    recipients: dict[str, list[str]]

    # COMPARE
    found: key_rotation_info.Row
    #: ``archived`` or ``registered``, if the vault lacked the key.
    recorded: str
    #: For each ID that the user has named, whether the host or the vault knows it.
    key_ids: dict[str, bool]
    lost: str | None
    #: The levels that all hosts must have finished before this one goes on.
    meetings: list[int]
    needs_vault: bool

    # DISCARD, SWITCH, SERVE and RETIRE
    #: The ID of the key whose successor was to be discarded.
    discarded_for: str
    #: Why the switch of a shared key waits, and for which hosts.
    postponement: MessageRow
    waits_for: list[str]
    #: The host's files may not show that the services lack the key.
    is_announced: bool
    #: The key's certificate is overdue, so it is renewed if the services reject its successor.
    is_overdue: bool
    confirmation: Confirmation
    is_restored: bool
    not_notified: dict[str, str]
    #: The groups of rejected keys to try again.
    retries: list[list[str]]
    removed: list[key_rotation_info.OldKeyRow]

    # EVALUATE, and any step that settles it
    #: As applied_keys documents it.
    outcome: str
    #: The failure of the key's renewal is only advice.
    is_excused: bool
    #: Why a service that the item does not name may still use the old key.
    doubt: MessageRow
    awaited_request: str
    instruction: str
    remedies: list[RemedyRow]

    # ENROL, and a failure of the host
    disks: list[disk_keys.Row]
    #: Return values that are passed on unread, such as the output of a killed module.
    further_values: Mapping[str, object]
