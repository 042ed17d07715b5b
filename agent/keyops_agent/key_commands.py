# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the commands with which an agent generates and maintains their own keys."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.names import check_name
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership.roster import read_not_after
from keyops_agent import (
    dialogue,
    directory,
    passphrases,
    prechecks,
    system,
)
from keyops_agent.dialogue import print_lines
from keyops_agent.directory import KEY_KINDS, AgentDirectory
from keyops_agent.directory_choice import choose_directory, directory_option, prepare_directory

_DEFAULT_ALGORITHMS = {
    "encryption": "rsa-3072",
    "signing": "ec-p256",
    "wrapping": "rsa-3072",
    "post_quantum": "ml-kem-768",
}


_days_option = click.option(
    "--days", type=click.IntRange(1, 36500), default=1095, show_default=True, help="Validity period."
)


@click.command()
@click.argument("name")
@directory_option
@_days_option
@click.option(
    "--key",
    "keys",
    type=(click.Choice(list(KEY_KINDS)), str),
    multiple=True,
    metavar="KIND URI",
    help=f"A key on a smart card, or '' for none. KIND is one of {', '.join(KEY_KINDS)}.",
)
@click.option(
    "--algorithm",
    "algorithms",
    type=(click.Choice(list(_DEFAULT_ALGORITHMS)), click.Choice(option_specs.ALGORITHMS)),
    multiple=True,
    metavar="KIND NAME",
    help="For example: encryption ec-p256, or post_quantum ml-kem-1024.",
)
@click.option("--accept-finding", "findings", multiple=True, help="A weakness of the card that you accept.")
def enrol(
    name: str,
    chosen: Path | None,
    days: int,
    keys: tuple[tuple[str, str], ...],
    algorithms: tuple[tuple[str, str], ...],
    findings: tuple[str, ...],
) -> None:
    """Generate your keys, and the public file for the officer. Existing keys are kept."""
    from keyops_agent import enrolment  # lazy: with its post-quantum modules, it would add about 140 ms to each answer

    check_name(name, "NAME", max_length=50)
    requested = dict(algorithms)
    enrolment.check_algorithms(requested)
    path = chosen or directory.locate_enrolment(Path.home().resolve() / "keyops" / system.build_directory_name(name))
    settings = directory.read_settings(path)
    agent_dir = AgentDirectory(path, name, _choose_key_locations(path, settings, keys))
    if (path / "agent.yml").exists():
        enrolled = directory.read(path)
        prepare_directory(enrolled)
        if enrolled.name != name:
            raise OptionError(f"{enrolled.name} has enrolled in {path}; name another directory with --dir")

    prechecks.require_certified_keys(agent_dir)
    prechecks.require_cards(agent_dir)
    existing_parent = next(parent for parent in (path, *path.parents) if parent.exists())
    if not existing_parent.is_dir() or not os.access(existing_parent, os.W_OK):
        raise FileError(f"your keys cannot be written to {existing_parent}; name another directory with --dir")
    if "post_quantum" in requested and "post_quantum" not in agent_dir.keys:
        raise OptionError("--algorithm: the post-quantum key is omitted; name its file with --key post_quantum PATH")

    has_key_file = any(os.path.exists(key_file) for key_file in agent_dir.key_files)
    pin = dialogue.ask_pin(agent_dir)
    if agent_dir.key_files and not has_key_file:
        key_passphrase: str | None = dialogue.ask_new_passphrase()
    else:
        key_passphrase = dialogue.ask_passphrase(agent_dir)
    options = agent_dir.build_key_options(key_passphrase, pin)
    if "post_quantum" in requested:
        enrolment.require_kem(agent_dir, options, requested["post_quantum"])

    key_algorithms = {kind: settings.get(f"{kind}_algorithm", default) for kind, default in _DEFAULT_ALGORITHMS.items()}
    key_algorithms.update(requested)
    certificates = [agent_dir.get_file_path(kind, "pem") for kind in agent_dir.keys if kind != "post_quantum"]
    is_certified = all(os.path.exists(certificate) for certificate in certificates)
    if not is_certified:
        print_lines("Generating your keys. This can take a minute.")
        enrolment.generate_keys(agent_dir, options, key_algorithms, findings)
    with KeyRing() as ring:
        unlocked = dialogue.UnlockedKeyOptions(**options, key_ring=ring)
        enrolment.certify(agent_dir, unlocked, days, kem=key_algorithms["post_quantum"])
        if keys and is_certified:  # otherwise generate_keys has recorded the locations
            enrolment.check_keys(agent_dir, unlocked)
            enrolment.save_key_locations(agent_dir)
    enrolment.save_added_post_quantum_key(agent_dir)
    print_lines(*system.protect_directory(agent_dir.path, agent_dir.key_files))

    public_file = enrolment.write_public_file(agent_dir)
    print_lines(f"Send to the officer: {public_file}", "Keep the other files secret, and back them up.")
    _print_agent_code(agent_dir)


def _choose_key_locations(path: Path, settings: dict[str, str], requested: Sequence[tuple[str, str]]) -> dict[str, str]:
    """Return the path or PKCS#11 URI of each key of a new recovery agent, by kind, such as ``signing``.

    The (kind, location) pairs in ``requested`` override the saved ``settings``, which override the default files in the
    directory ``path``.
    """
    locations = {}
    for kind, stem in KEY_KINDS.items():
        locations[kind] = settings.get(f"{kind}_key", str(path / f"{stem}.key"))
    locations.update(requested)

    is_post_quantum_key_on_card = KeyLocation.parse(locations["post_quantum"]).file is None
    if not locations["encryption"] or not locations["signing"] or is_post_quantum_key_on_card:
        raise OptionError("--key: an agent needs an encryption and a signing key, and no card holds a post-quantum key")
    return {kind: location for kind, location in locations.items() if location}


@click.command()
@directory_option
@_days_option
def renew(chosen: Path | None, days: int) -> None:
    """Issue new certificates for the same keys."""
    from keyops_agent import enrolment  # lazy: about 140 ms, as in enrol

    agent_dir = choose_directory(chosen)
    directory.require_certificates(agent_dir)
    enrolment.require_renewable(agent_dir)
    prechecks.require_csrs(agent_dir)
    prechecks.require_keys(agent_dir)
    prechecks.require_writable(agent_dir.path)
    with KeyRing() as ring:
        options = dialogue.unlock_keys(agent_dir, ring)
        enrolment.check_keys(agent_dir, options)
        enrolment.renew(agent_dir, options, days)

    public_file = enrolment.write_public_file(agent_dir)
    print_lines(f"Send to the officer: {public_file}", "Your keys and your code are the same.")


@click.command()
@directory_option
def passphrase(chosen: Path | None) -> None:
    """Change the passphrase of all your key files."""
    agent_dir = choose_directory(chosen)
    if not agent_dir.key_files:
        raise OptionError("all your keys are on a card; change its PIN with the card's own tool")

    prechecks.require_key_files(agent_dir)
    prechecks.require_writable(agent_dir.path)
    old_passphrase = dialogue.ask_verified_passphrase(agent_dir)
    new_passphrase = dialogue.ask_new_passphrase()
    passphrases.change(agent_dir, old_passphrase, new_passphrase)
    print_lines(f"The passphrase of {len(agent_dir.key_files)} key file(s) is changed. Backups keep the old one.")


@click.command()
@directory_option
@click.option(
    "--card-library",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Your card's PKCS#11 library on this computer. It is remembered if your keys work with it.",
)
@click.option(
    "--key",
    "keys",
    type=(click.Choice(list(KEY_KINDS)), str),
    multiple=True,
    metavar="KIND LOCATION",
    help="The file or PKCS#11 URI of a key that is not in your directory. It is remembered if your keys work.",
)
def check(chosen: Path | None, card_library: Path | None, keys: tuple[tuple[str, str], ...]) -> None:
    """Test your keys, and show the code that other agents ask you for."""
    from keyops_agent import enrolment  # lazy: about 140 ms, as in enrol

    agent_dir = choose_directory(chosen)
    directory.require_certificates(agent_dir)
    agent_dir = directory.replace_keys(agent_dir, dict(keys))
    if card_library:
        agent_dir = directory.replace_card_library(agent_dir, card_library.absolute())
    if keys or card_library:
        prechecks.require_writable(agent_dir.path)
    prechecks.require_keys(agent_dir)
    with KeyRing() as ring:
        options = dialogue.unlock_keys(agent_dir, ring)
        enrolment.check_keys(agent_dir, options)
    if keys or card_library:
        enrolment.save_key_locations(agent_dir)

    expires = min(read_not_after(agent_dir.read_certificate(kind)) for kind in agent_dir.keys)
    agent_id, _signer_id = agent_dir.key_ids
    print_lines(
        f"The {len(agent_dir.keys)} keys of {agent_dir.name} work. Agent ID: {agent_id}",
        f"Certificates: valid until {expires:%Y-%m-%d}",
    )
    _print_agent_code(agent_dir)
    if expires <= times.now():
        raise click.ClickException("your certificates have expired; run keyops-agent renew")


def _print_agent_code(agent_dir: AgentDirectory) -> None:
    """Print the 48-digit fingerprint with which other recovery agents confirm this agent's keys by telephone."""
    agent_id, signer_id = agent_dir.key_ids
    digest = spoken_code.hash_agent(agent_id, signer_id)
    print_lines(f"Your code, for agents who call you: {spoken_code.format_code(digest)}")
