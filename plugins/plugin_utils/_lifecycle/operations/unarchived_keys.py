# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notice that a token no longer has keys that are not archived, as when it was replaced or its store is not mounted.

- A CA's key is lost. Nothing can recover it, but its token may return, and a new key would start another CA.
- So is a key file with the option ``certificate_authority``.
- So is a key whose item has no ``certificate``: only the vault shows that it has existed.
- Any other key is lost if its certificate or CSR remains (rotation/key_plans.py). If those are gone too, the host was
  reinstalled, and the key is generated again, with a warning.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from ....module_utils._base import messages
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.private_key import KeyItem, Row
from ..._state.ledger import holdings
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


def find_former_ca_files(vault: Vault | None, host: str, items: Sequence[KeyItem]) -> dict[str, str]:
    """Return, by path, the ID of the key that the host last had for each CA in a file. It may lack the certificate."""
    ca_items = [item for item in items if item["certificate_authority"] and item["state"] == "present"]
    paths = [item["key"] for item in ca_items if not KeyLocation.parse(item["key"]).may_have_other_users]
    if vault is None or not paths:
        return {}
    return holdings.find_last_ca_files(vault, host, paths)


def select_expected(items: Iterable[KeyItem], former: Mapping[str, str]) -> dict[str, str]:
    """Return those of the former keys that are lost if they are missing."""
    return {item["key"]: former[item["key"]] for item in items if item["key"] in former and _is_expected(item)}


def _is_expected(item: KeyItem) -> bool:
    return is_ca(item) or not (item["certificate"] or KeyLocation.parse(item["key"]).is_successor)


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
