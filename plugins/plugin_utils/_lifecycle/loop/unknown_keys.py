# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Register or archive again the keys in use that the vault does not know, as after a backup was restored.

The plans have read what shows this, so a run in which nothing is missing needs no further call or request.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils._base import messages, option_specs, remedies
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._protocol import private_key
from ....module_utils._protocol.key_archive import SigningKeyFacts
from ..._ansible import validation
from ..._ansible.outcomes import Outcome
from ..._custody.archive import late_registration
from ..._custody.owners import former_owners
from ..._state.ledger import signing_register
from ..._state.vault.open import EmptyVault
from ..rotation.actions import NextStep
from ..rotation.planned_keys import PlannedKey
from . import archives, passes
from .details import Details
from .history import Event, Move, Step
from .world import World


def _select(world: World, found: Sequence[PlannedKey]) -> tuple[list[PlannedKey], list[PlannedKey]]:
    """Return the keys to register, and those to archive."""
    vault = world.host.vault
    if vault is None or isinstance(vault, EmptyVault) or world.criteria.compromised:
        return [], []
    planned = [key for key in found if not any(event.key_id for event in world.history.of(key.key, Step.PROVIDE))]
    unknown = [key for key in planned if key.row["key_id"] and not (key.has_record or key.is_registered)]
    signing = [key for key in unknown if _is_signing_key(key)]
    # A key that is renewed or replaced is archived by that step.
    receipted = [key for key in unknown if key.row["archived"] and key.plan.step is NextStep.NONE]
    return signing, receipted


def record(world: World, found: Sequence[PlannedKey]) -> Iterator[Event]:
    """Register the unknown signing keys, and then archive the keys whose receipts name an archive that is gone."""
    host = world.host
    signing, receipted = _select(world, found)
    if host.vault is None or not (signing or receipted):
        return
    world.watch([])
    world.attach([])
    registered = {str(key.row["key_id"]) for key in signing}
    if signing and not host.check_mode:
        yield passes.note_changes(Step.ARCHIVE, [_register(world, signing)])
        registered = set(signing_register.find_registered(host.vault, sorted(registered)))
    for key in signing:
        if key.row["key_id"] in registered:
            yield Event(Move(key.key, Step.ARCHIVE), details=Details(recorded="registered"))

    items = world.items.list_archive_items({key.key: key.row["algorithm"] for key in receipted})
    archived, errors = archives.run(world, items, skips_refused=True)
    yield passes.note_changes(Step.ARCHIVE, [archived], archives.describe_recipients(archived))
    for row in archived.rows:
        if row["changed"]:
            yield Event(Move(row["key"], Step.ARCHIVE), changed=True, details=Details(recorded="archived"))
    yield from (Event(Move(key, Step.ARCHIVE), error=error, stops=True) for key, error in errors.items())
    if not host.check_mode:
        locations = {str(key.row["key_id"]): key.key for key in (*signing, *receipted)}
        former_owners.note_owners(host.vault, host.name, locations, world.items.owned)


def _is_signing_key(key: PlannedKey) -> bool:
    """Return whether a key's item and its own usage attribute agree that it signs. An entry is permanent."""
    row = key.row
    is_marked = row["usage"] in SIGNING and not row["foreign"]
    return is_marked and key.inspected.item["usage"] in SIGNING and not row["archived"]


def _register(world: World, keys: Sequence[PlannedKey]) -> Outcome[None]:
    """Fetch the keys' proofs, and register them. A key that fails causes a warning, and is still renewed."""
    by_location = {key.key: key for key in keys}

    def register_some(items: Sequence[private_key.KeyItem]) -> Outcome[None]:
        some = [by_location[item["key"]] for item in items]
        request = private_key.ProveRequest(prove=[str(key.row["key_id"]) for key in some])
        reply = world.connection.call(private_key.PROVE, request, keys=list(items)).relay
        facts = [_describe(key, reply) for key in some]
        late_registration.register(world.host, facts, reply["proofs"])
        return Outcome()

    outcome, errors = passes.run_isolated(Outcome, [_build_item(key) for key in keys], register_some)
    for location, error in errors.items():
        messages.report(late_registration.explain_unregistered(location, error["message"], remedies.read(error)))
    return outcome


def _build_item(key: PlannedKey) -> private_key.KeyItem:
    """Return an item of private_key with only what the host needs to use the key."""
    item = key.inspected.item
    options = {"key": key.key, "usage": key.row["usage"], "passphrase": item["passphrase"], "pin": item["pin"]}
    given = {name: value for name, value in options.items() if value}
    params, _advice = validation.read(option_specs.NEW_KEYS, {"keys": [given]})
    validated: private_key.KeyItem = params["keys"][0]
    return validated


def _describe(key: PlannedKey, reply: private_key.ProveReply) -> SigningKeyFacts:
    key_id = str(key.row["key_id"])
    return SigningKeyFacts(
        key=key.key,
        key_id=key_id,
        usage=str(key.row["usage"]),
        algorithm=str(key.row["algorithm"]),
        public_key=reply["public_keys"].get(key_id, ""),
        modified=str(key.row["modified"]),
    )
