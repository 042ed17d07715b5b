# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Register or archive again the keys in use that the vault does not know, as after a backup was restored.

The survey has read what shows this, so a run in which nothing is missing needs no further call or request.
"""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base import messages, option_specs, remedies
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._protocol import private_key
from ....module_utils._protocol.key_archive import SigningKeyFacts
from ..._ansible import validation
from ..._ansible.host_reply import HostFailed
from ..._ansible.outcomes import Outcome
from ..._custody.archive import late_registration
from ..._custody.owners import former_owners
from ..._state.ledger import signing_register
from ..._state.vault.open import EmptyVault
from ..operations import isolation
from . import rotation_steps
from .actions import NextStep
from .planned_keys import PlannedKey
from .rotation_state import RotationState


def _select(state: RotationState) -> tuple[list[PlannedKey], list[PlannedKey]]:
    """Return the keys to register, and those to archive."""
    vault = state.host.vault
    if vault is None or isinstance(vault, EmptyVault) or state.criteria.compromised:
        return [], []
    planned = [state.planned[key] for key in state.list_open(state.planned) if key not in state.upkept]
    unknown = [key for key in planned if key.row["key_id"] and not (key.has_record or key.is_registered)]
    signing = [key for key in unknown if _is_signing_key(key)]
    # A key that is renewed or replaced is archived by that step.
    receipted = [key for key in unknown if key.row["archived"] and key.plan.step is NextStep.NONE]
    return signing, receipted


def record(state: RotationState) -> None:
    """Register the unknown signing keys, and then archive the keys whose receipts name an archive that is gone."""
    host = state.host
    if host.vault is None:
        return
    signing, receipted = _select(state)
    if host.check_mode:
        state.progress.recorded.update({key.key: "registered" for key in signing})
    elif signing:
        _register(state, signing)
        registered = signing_register.find_registered(host.vault, [str(key.row["key_id"]) for key in signing])
        state.progress.recorded.update({key.key: "registered" for key in signing if key.row["key_id"] in registered})
    if receipted:
        items = state.items.list_archive_items({key.key: key.row["algorithm"] for key in receipted})
        rows = rotation_steps.archive(state, items, skips_refused=True)
        state.progress.recorded.update({row["key"]: "archived" for row in rows if row["changed"]})
    if (signing or receipted) and not host.check_mode:
        locations = {str(key.row["key_id"]): key.key for key in (*signing, *receipted)}
        former_owners.note_owners(host.vault, host.name, locations, state.items.owned)


def _is_signing_key(key: PlannedKey) -> bool:
    """Return whether a key's item and its own usage attribute agree that it signs. An entry is permanent."""
    row = key.row
    is_marked = row["usage"] in SIGNING and not row["foreign"]
    return is_marked and key.inspected.item["usage"] in SIGNING and not row["archived"]


def _register(state: RotationState, keys: Sequence[PlannedKey]) -> None:
    """Fetch the keys' proofs, and register them. A key that fails causes a warning, and is still renewed."""
    by_location = {key.key: key for key in keys}

    def register_some(items: Sequence[private_key.KeyItem]) -> Outcome[None]:
        some = [by_location[item["key"]] for item in items]
        request = private_key.ProveRequest(prove=[str(key.row["key_id"]) for key in some])
        reply = state.connection.call(private_key.PROVE, request, keys=list(items)).relay
        facts = [_describe(key, reply) for key in some]
        late_registration.register(state.host, facts, reply["proofs"])
        return Outcome()

    isolated = isolation.run_isolated(Outcome, [_build_item(key) for key in keys], register_some)
    state.absorb(isolated.outcome)
    if isolated.is_fatal:
        raise HostFailed(isolated.outcome.build_result())
    for location, error in isolated.errors.items():
        messages.report(late_registration.explain_unregistered(location, error["message"], remedies.read(error)))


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
