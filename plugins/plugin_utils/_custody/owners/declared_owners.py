# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find whom each item of ``keyops_keys`` belongs to, and which items belong to people who have left."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.option_specs import SIGNING_CSR_CONTENT, USAGES
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible import validation
from ..._items.declarations import Declaration
from ..._state.ledger import owner_names, owner_spellings, standing
from ..._state.vault.contract import Vault
from . import certified_names

_CSR_SPEC = {**SIGNING_CSR_CONTENT, "usage": {"type": "str", "choices": USAGES, "required": True}}
_CERTIFICATE_OPTIONS = ("request", "certificate", "certificates")
_SERVICE_OPTIONS = ("reload", "restart", "verify")
#: All options that ``read`` uses. Passphrases, PINs and issuers need not be available to it.
OPTIONS = (
    "key",
    "key_owner",
    "former_owner",
    "state",
    "purpose",
    "names",
    *_CSR_SPEC,
    *_CERTIFICATE_OPTIONS,
    *_SERVICE_OPTIONS,
)


@dataclass(frozen=True)
class OwnedItem:
    """An item of ``keyops_keys``. One with ``state: absent`` belongs to no person.

    Attributes:
        people: The normalized names whose departure ends the key: its owner, and those whom its CSR identifies.
        is_certified: Whether it has or requests a certificate.
        has_services: Whether it names services that use the key.
        is_server: Whether it requests a server's certificate for a person's key. The user's own tasks or handlers may
            notify that server.
    """

    host: str
    location: str
    owner: str
    people: frozenset[str] = frozenset()
    is_certified: bool = False
    has_services: bool = False
    is_server: bool = False
    is_absent: bool = False
    is_ca: bool = False
    former_owner: str | None = None


def read(host: str, items: Iterable[Declaration], default_owner: object) -> list[OwnedItem]:
    """Return the owners of a host's items. Invalid options are ignored here; the modules that use them refuse them."""
    owned = []
    for item in items:
        owner = str(item.options.get("key_owner") or default_owner or host)
        if item.is_absent:
            owned.append(OwnedItem(host, item.key, owner, is_absent=True))
            continue
        names = read_requested_names(item, has_owner=owner != host)
        people = set(names.list_people(owner))
        if owner != host:
            people.add(owner_spellings.normalize(owner))
        options: Mapping[str, object] = item.options
        is_certified = any(options.get(name) for name in _CERTIFICATE_OPTIONS)
        has_services = any(options.get(name) for name in _SERVICE_OPTIONS)
        owned.append(
            OwnedItem(
                host,
                item.key,
                owner,
                frozenset(people),
                is_certified,
                has_services,
                names.is_server,
                is_ca=item.usage == "certificate_signing",
                former_owner=str(options.get("former_owner") or "") or None,
            )
        )
    return owned


def read_requested_names(item: Declaration, has_owner: bool) -> certified_names.CertifiedNames:
    """Return the names that an item's CSR requests. Without an owner or an address, the item has none that matter."""
    if not item.has_request:
        return certified_names.CertifiedNames()
    given = {name: value for name, value in {**item.options, **item.request}.items() if name in _CSR_SPEC}
    if not has_owner and "@" not in str(given):  # most items concern no person, and need not be validated twice
        return certified_names.CertifiedNames()
    try:
        options, _advice = validation.read(_CSR_SPEC, given)
        return certified_names.read_csr_options(options, options["usage"])
    except OptionError:  # key_certificate examines the CSR itself, if one can be written
        return certified_names.CertifiedNames()


def list_certified_owners(items: Iterable[OwnedItem]) -> dict[str, str]:
    """Return, by location, the owner of each key that has or requests a certificate."""
    return {item.location: item.owner for item in items if item.is_certified}


def find_departed(vault: Vault | None, items: Sequence[OwnedItem]) -> dict[OwnedItem, str]:
    """Return the items whose key owner has left, each with that owner's name."""
    people: set[str] = set()
    for item in items:
        people |= item.people
    departed = standing.find_departed_owners(vault, people)
    if vault is None or not departed:
        return {}

    addresses: set[str] = set()
    for item in items:
        addresses |= (item.people & departed) - {owner_spellings.normalize(item.owner)}
    successors = owner_names.find_successors(vault, addresses)
    departed_items = {}
    for item in items:
        owner = owner_spellings.normalize(item.owner)
        names = [name for name in item.people & departed if owner not in successors.get(name, ())]
        if names:
            departed_items[item] = min(names)
    return departed_items


def explain_departure(item: OwnedItem, person: str) -> Message:
    """Return the message for an item that gets no key and no certificate."""
    cause = escape_controls(f"{item.location} is skipped, because {person} has left")
    remedy = offer_removal(item.location)
    if item.is_server:
        remedy += ". To keep its server in use, " + offer("give the item another key_owner", "correct") + " instead"
    return Message("item-of-leaver-skipped", cause, remedy, place=item.location)


def offer_removal(location: str) -> Remedy:
    """Return the remedy for a key whose owner has left."""
    setting = offer("Set state: absent in its item", "set_option", key=location, option="state", value="absent")
    removal = offer(f"run {APPLY.name}", "run", playbook="apply")
    return setting + " and " + removal + "; the archive remains. If the key is not on the host, remove the item"
