# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Operators change how the inventory names and treats the keys on tokens."""

from __future__ import annotations

import shutil
from pathlib import Path

from hsm.tokens import SOFTHSM

from simulation.choices import Choices
from simulation.hosts import SERVED_TOKEN_KEYS, TOKEN_DECRYPTION_KEY, Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory, keys, tokens
from simulation.steps.registry import step


@step("tokens", weight=2.5)
def respell_uris(simulation: Simulation, choices: Choices) -> None:
    """Write a host's URIs in another way, or change the path of its library or the source of its PIN."""
    host = tokens.choose_host(simulation, choices)
    change = choices.one("change", ["library", "pin_source", "order", "encoding"])
    provision = inventory.choose_provision(host, choices)

    spelling = host.spelling
    if change == "library":
        spelling.library = _install_other_library(host)
    elif change == "pin_source":
        spelling.pin_file = None if spelling.pin_file else host.token.pin_file
    elif change == "order":
        spelling.is_reversed = not spelling.is_reversed
    else:
        spelling.is_encoded = not spelling.is_encoded
    host.write_uris()
    if provision:
        simulation.run(*provision)


def _install_other_library(host: Host) -> str:
    """Install SoftHSM under a new path, remove it from the last such path, and return the new one."""
    directory = host.directory.with_suffix(".client")
    directory.mkdir(exist_ok=True)
    version = directory / str(len(list(directory.iterdir())))
    version.mkdir()
    if host.spelling.library != SOFTHSM:
        Path(host.spelling.library).unlink()
    library = version / Path(SOFTHSM).name
    library.symlink_to(SOFTHSM)
    return str(library)


@step("tokens", weight=1.5)
def add_id_to_uri(simulation: Simulation, choices: Choices) -> None:
    """Replace a key's URI with one that also has ``id=``, as most tools print it."""
    host = tokens.choose_host(simulation, choices)
    present = tokens.list_token_keys(simulation, host)
    name = choices.one("item", list(present))
    provision = inventory.choose_provision(host, choices)

    objects = [found for found in host.token.read_objects() if found.private_key and found.label == name]
    object_id = next(found.object_id for found in objects if found.key_id == present[name].key_id)
    for sharer in simulation.world.list_sharers(host, name):
        sharer.spelling.object_ids[name] = object_id
        sharer.write_uris()
    if provision:
        simulation.run(*provision)


@step("tokens", weight=2)
def put_certificate_on_token(simulation: Simulation, choices: Choices) -> None:
    """Set ``certificate_on_token`` for a key, or delete the option again, which leaves the certificate there."""
    host = tokens.choose_host(simulation, choices)
    name = choices.one("item", [name for name in host.list_present_items() if name in SERVED_TOKEN_KEYS])
    is_kept = not choices.flag("once", 0.3)
    manner = tokens.choose_manner(choices, last_step=2)

    items = [sharer.items[name] for sharer in simulation.world.list_sharers(host, name)]
    for item in items:
        item["certificate_on_token"] = True
    simulation.run(Run("provision", limit=host.name), manner)
    for item in () if is_kept else items:
        del item["certificate_on_token"]


@step("tokens", weight=1)
def omit_extractable(simulation: Simulation, choices: Choices) -> None:
    """Delete ``extractable`` from a decryption key's item. That matters once the key is recovered."""
    host = choices.one("host", [host for host in simulation.world.hosts if TOKEN_DECRYPTION_KEY in host.items])
    for sharer in simulation.world.list_sharers(host, TOKEN_DECRYPTION_KEY):
        sharer.items[TOKEN_DECRYPTION_KEY].pop("extractable", None)


@step("tokens", weight=2)
def move_key_to_token(simulation: Simulation, choices: Choices) -> None:
    """Recover a mail key into its host's token, give its item the URI, delete its file, and provision."""
    tokens.require_library()
    host = choices.one("host", [host for host in simulation.world.hosts if _can_move_mail_key(simulation, host)])
    has_request = not choices.flag("without_csr", 0.3)
    manner = Manner.choose(choices)

    former = host.items["mail"]
    if host.token is None:
        host.add_token()
    simulation.world.office.add_wrapping_keys()
    item = host.add_item(TOKEN_DECRYPTION_KEY)
    item.update(algorithm=former["algorithm"], request={**former["request"], "path": item["request"]["path"]})
    if not keys.recover_into_token(simulation, host, simulation.state.find_key(former["key"])):
        del host.items[TOKEN_DECRYPTION_KEY]
        return

    del host.items["mail"]
    Path(former["key"]).unlink()
    shutil.move(former["certificate"], item["certificate"])
    if has_request:
        shutil.move(former["request"]["path"], item["request"]["path"])
    else:
        Path(former["request"]["path"]).unlink()
    simulation.run(Run("provision", limit=host.name), manner)


def _can_move_mail_key(simulation: Simulation, host: Host) -> bool:
    """Return whether a host has an archived elliptic curve key for mail with all its files, and room on its token."""
    if host.is_out_of_service or host.is_post_quantum or "mail" not in host.list_copyable_keys():
        return False
    if host.items["mail"]["algorithm"].startswith("ml-"):  # a migration has begun, and tokens have no such keys
        return False
    if host.token and (host.token.is_shared or host.token.unwraps or TOKEN_DECRYPTION_KEY in host.items):
        return False
    if host.token and simulation.state.find_key(host.locate(TOKEN_DECRYPTION_KEY)):
        return False  # a key whose item was deleted still has the label
    if any(path.startswith(f"{host.items['mail']['key']}.") for path in simulation.state.files):
        return False  # its successor or predecessors would stay behind without an item
    key = simulation.state.find_key(host.items["mail"]["key"])
    return simulation.state.vault.is_archived(key.key_id) and Path(host.items["mail"]["request"]["path"]).exists()
