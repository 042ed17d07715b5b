# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Predict what the playbook recover would do with each requested key, before any agent is asked.

A problem is only a warning, because the host and the inventory may change before the recovery. The exception is the
name of a keystore whose item has no format: the request would bind the key to a path that cannot take it.

The host receives no passphrase or PIN for these checks.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from ....module_utils._base import mistaken_secrets, option_specs, remedies
from ....module_utils._base.errors import KeyopsError, OptionError
from ....module_utils._base.formats import canonical, key_file_formats
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._custody.release import archived_certificates
from ....module_utils._lifecycle.key_access import key_bundles
from ....module_utils._lifecycle.recovery import destinations, recovered_files
from ....module_utils._pki.keys import reference
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_recovery import KeyItem
from ....module_utils._protocol.recovery_request import Destination
from ..._custody.approvals import recovery_destinations
from ..._custody.approvals.disk_requests import DiskKey
from .own_requests import Items


@dataclass(frozen=True)
class RequestedKey:
    """A key of a new recovery request.

    Attributes:
        location: The destination in the request, if it has one.
        revisions: The valid revisions of its archive record.
    """

    key_id: str
    location: str | None
    revisions: Sequence[Record] = field(repr=False)
    disk_key: DiskKey | None = None


@dataclass
class Forecast:
    """What the controller has found, and what the host must still check.

    Attributes:
        locations: The destination of each key that has one, by key ID.
        problems: Why a key would not be written, by key ID.
    """

    to_inspect: list[Destination] = field(default_factory=list)
    locations: dict[str, str] = field(default_factory=dict)
    problems: dict[str, KeyopsError] = field(default_factory=dict)


def predict(keys: Iterable[RequestedKey], host: str, declared: Items | None) -> Forecast:
    """Check each destination with the options of its item. ``declared`` is None if the host's items are unknown.

    Raises:
        OptionError: A key is requested to the name of a keystore, and its item has no format.
    """
    forecast = Forecast()
    for key in keys:
        location = key.location or _find_former_location(key, host, declared)
        if not location:
            continue
        options = declared.find_options(location) if declared else {}
        item = _build_item(key.key_id, location, options)
        if _is_undeclared_keystore(item) and not key.disk_key:
            if not key.location:
                continue  # recover does not choose such a path
            if declared and declared.find_owning(location):
                _refuse_keystore(item)

        forecast.locations[key.key_id] = location
        try:
            _check_item(item, key)
        except KeyopsError as error:
            forecast.problems[key.key_id] = error
            continue
        certificates = archived_certificates.list_for_key(key.revisions, key.key_id)
        forecast.to_inspect.append(_describe_for_host(item, key, certificates))
    return forecast


def _find_former_location(key: RequestedKey, host: str, declared: Items | None) -> str | None:
    """Return the location from which the host last archived a key, if an item still declares it."""
    places = [revision.place for revision in key.revisions if revision.host == host]
    if not places or declared is None:
        return None
    location = KeyLocation.parse(places[-1]).declared_key
    return location if declared.is_declared(location) else None


def _build_item(key_id: str, location: str, options: Mapping[str, Any]) -> KeyItem:
    """Return the item of key_recovery that has these options, and the defaults of the others."""
    item: dict[str, object] = {}
    for name, option in option_specs.RECOVERED_KEYS["keys"]["options"].items():
        value = options.get(name)
        if value is None:
            value = option.get("default")
        elif option["type"] in ("str", "path"):  # YAML reads a numeric owner as an integer
            value = str(value)
        item[name] = value
    if key_file_formats.waives_passphrase({**item, "key": location}):
        item["passphrase"] = None
    return cast(KeyItem, {**item, "key_id": key_id, "key": location})


def _is_undeclared_keystore(item: KeyItem) -> bool:
    """Return whether a destination has the name of a keystore, although its item does not ask for one."""
    return reference.is_pkcs12(item["key"]) and key_bundles.choose_format(item) is None


def _refuse_keystore(item: KeyItem) -> None:
    """Raise the OptionError with which key_recovery would refuse this destination."""
    try:
        recovered_files.read_path(item)
    except OptionError as error:
        raise OptionError(
            f"{error}. The request was not created. To request the key to another path, give its key_id and that "
            "path in keyops_request_keys"
        ) from error


def _check_item(item: KeyItem, key: RequestedKey) -> None:
    """Run those checks of key_recovery that need only the item, including all that need its secrets."""
    recovery_destinations.prepare(item, key.revisions, key.disk_key)
    destinations.check_options(item)
    if KeyLocation.of_item(item).file and not key.disk_key:
        recovered_files.read_path(item)
        mistaken_secrets.check_new_secret("passphrase", item["passphrase"])


def _describe_for_host(item: KeyItem, key: RequestedKey, certificates: Sequence[bytes]) -> Destination:
    """Return what the host needs to check a destination. The newest certificate decides which files are written."""
    return Destination(
        item={**item, "passphrase": None, "pin": None},
        has_passphrase=item["passphrase"] is not None,
        is_disk_key=key.disk_key is not None,
        certificates=[canonical.encode_base64(certificate) for certificate in certificates[:1]],
    )


def describe(forecast: Forecast, host_problems: Mapping[str, ErrorRow]) -> Iterator[Message]:
    """Yield a message for each key that would not be written."""
    problems = dict(forecast.problems)
    problems.update({key_id: KeyopsError(row["message"], remedies.read(row)) for key_id, row in host_problems.items()})
    for key_id, location in forecast.locations.items():
        if key_id in problems:
            cause = (
                f"key {key_id[:16]}... cannot be recovered to {location} yet: {problems[key_id].cause}. If you correct "
                "this before the recovery, this request and its approvals remain valid"
            )
            yield Message(
                "unusable-recovery-destination", escape_controls(cause), problems[key_id].remedy, location, key_id
            )
