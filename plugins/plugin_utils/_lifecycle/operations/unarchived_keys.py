# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notice that keys without an archive are missing, as when a token was replaced or a file has vanished.

A key is lost if the vault last saw it at its location, no run has removed or delivered it, and one of these holds:

- It is a CA's. Nothing can recover it, but it may return, and a new key would start another CA.
- Its item has no ``certificate``. Only the vault shows that it has existed, and its users know the key itself.

Any other key is lost if its certificate or CSR remains (issuance_steps.py). If those are gone too, the host was
reinstalled, and the key is generated again; on a token, with a warning.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from ....module_utils._base import messages
from ....module_utils._base.formats import age_locations
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.private_key import KeyItem, Row
from ..._state.ledger import holdings, key_managers
from ..._state.ledger.signing_register import SIGNING_USAGES
from ..._state.vault.contract import Vault

_CA_USAGE = "certificate_signing"


def find_former(vault: Vault | None, host: str, items: Sequence[KeyItem], others: Collection[str]) -> dict[str, str]:
    """Return, by location, the ID of the key that the host last had on a token for each item that is to be present.

    Args:
        others: The host's other declared locations.
    """
    wanted = [
        item for item in items if item["state"] == "present" and KeyLocation.parse(item["key"]).may_have_other_users
    ]
    if vault is None or not wanted:
        return {}

    declared = [*(item["key"] for item in items), *others]
    usages = {item["key"]: item["usage"] for item in wanted}
    return holdings.find_last_token_keys(vault, host, usages, declared)


def find_former_files(
    vault: Vault | None, host: str, items: Sequence[KeyItem], archived: Iterable[str]
) -> dict[str, str]:
    """Return, by path, the ID of the key that the host last had in each file that it must keep; empty if given up.

    Args:
        archived: The locations at which archived keys are expected, so that nothing more need be read about them.
    """
    if vault is None:
        return {}
    uncertified = list_uncertified_files(items) - set(map(age_locations.get_file, archived))
    former = holdings.find_last_file_keys(vault, host, uncertified)
    ca_paths = [item["key"] for item in items if item["certificate_authority"] and _is_present_file(item)]
    if ca_paths:
        former.update(holdings.find_last_ca_files(vault, host, ca_paths))
    return former


def list_unrecorded_files(vault: Vault, host: str, items: Sequence[KeyItem], known: Collection[str]) -> set[str]:
    """Return the files without a certificate that a run has described, and that only the signing register may know.

    That is what a release leaves that did not record them. ``known`` are the locations that the vault has recorded.
    """
    signing_items = [item for item in items if item["usage"] in SIGNING_USAGES]
    unrecorded = list_uncertified_files(signing_items).difference(known)
    if not unrecorded:
        return set()
    managers = key_managers.read(vault, host, ())
    return {path for path in unrecorded if managers.find(path).description}


def list_uncertified_files(items: Iterable[KeyItem]) -> set[str]:
    """Return the paths of the keys in use that are to be present, and whose items have no certificate."""
    return {item["key"] for item in items if _is_present_file(item) and _is_uncertified(item)}


def list_released_files(items: Iterable[KeyItem]) -> list[str]:
    """Return the paths of the keys that are to be removed, except successors and old keys, which are not recorded."""
    absent = [KeyLocation.parse(item["key"]) for item in items if item["state"] == "absent"]
    return [location.text for location in absent if location.file and location.without_rotation_suffix == location.text]


def select_expected(items: Iterable[KeyItem], former: Mapping[str, str]) -> dict[str, str]:
    """Return those of the former keys that are lost if they are missing, in any store."""
    kept = [item for item in items if is_ca(item) or item["certificate_authority"] or _is_uncertified(item)]
    return {item["key"]: former[item["key"]] for item in kept if former.get(item["key"])}


def _is_present_file(item: KeyItem) -> bool:
    return item["state"] == "present" and KeyLocation.parse(item["key"]).file is not None


def _is_uncertified(item: KeyItem) -> bool:
    return not (item["certificate"] or KeyLocation.parse(item["key"]).is_successor)


def is_ca(item: KeyItem) -> bool:
    """Return whether an item declares a CA's key by its usage."""
    return item["usage"] == _CA_USAGE


def report_new_keys(rows: Iterable[Row], former: Mapping[str, str]) -> None:
    """Report each key that is generated in place of a missing one."""
    for row in rows:
        key = row["key"]
        if row["action"] == "created" and key in former:
            cause = f"{key}: the token no longer has the key {former[key][:16]}..., so a new key is generated"
            remedy = Remedy(
                "If the former token is gone for good, revoke that key's certificates at their CA. Otherwise attach "
                f"it again, and run {APPLY.name}"
            )
            messages.report(Message("token-key-generated-again", cause, remedy, key.partition("?")[0], former[key]))
