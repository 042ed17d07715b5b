# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a recovery agent's directory of keys and certificates.

The certificates say which keys the agent has. Each key is in the directory too, unless ``places.yml`` records another
location. A copy of the directory works under any path and on any system. New keys decrypt no existing share, so the
first advice for anything missing is to restore it.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import agent_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import AgentKeyOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec
from keyops_agent import moved_paths
from keyops_agent.moved_paths import SETTINGS_FILE

#: By kind of key, as the option names have it, the stem of its file names.
KEY_KINDS = {"encryption": "encryption", "signing": "signing", "wrapping": "wrapping", "post_quantum": "post-quantum"}
#: Where agent directories are searched for, in order of preference. Copying or unpacking often adds a level or two.
_SEARCH_PATTERNS = ("*/signing.pem", "signing.pem", "[!.]*/[!.]*/signing.pem", "[!.]*/[!.]*/[!.]*/signing.pem")


@dataclass(frozen=True)
class AgentDirectory:
    """The directory with one recovery agent's keys and certificates.

    Attributes:
        name: The agent's name.
        keys: By kind, the path or PKCS#11 URI of each key that the agent has.
    """

    path: Path
    name: str
    keys: Mapping[str, str]

    @property
    def key_files(self) -> list[str]:
        """The paths of the agent's keys that are in files, and not on a smart card."""
        return [key for key in self.keys.values() if KeyLocation.parse(key).file is not None]

    @property
    def key_ids(self) -> tuple[str, str]:
        """The key IDs of the agent's encryption key and signing key."""
        agent_id = key_id_of_certificate(self.read_certificate("encryption"))
        signer_id = key_id_of_certificate(self.read_certificate("signing"))
        return agent_id, signer_id

    def get_file_path(self, kind: str, extension: str) -> str:
        """Return the path of the agent's certificate or CSR for one kind of key, such as ``signing.pem``."""
        return str(self.path / f"{KEY_KINDS[kind]}.{extension}")

    def read_certificate(self, kind: str) -> bytes:
        """Return the agent's DER certificate for one kind of key, such as ``signing``, even if it has expired."""
        path = self.get_file_path(kind, "pem")
        return agent_certificate.read_certificate(safe_files.read_file(path), path, None, load_key=False)

    def build_key_options(self, passphrase: str | None, pin: str | None) -> AgentKeyOptions:
        """Build the module options that name the agent's keys, each with its passphrase or PIN."""
        options: dict[str, str | None] = dict.fromkeys(option_specs.AGENT_KEYS)
        for kind, key in self.keys.items():
            options[f"{kind}_key"] = key
            if needs_pin(key):
                options[f"{kind}_key_pin"] = pin
            elif KeyLocation.parse(key).capabilities.unlocked_by != "pin":
                options[f"{kind}_key_passphrase"] = passphrase
        options["agent"] = self.name
        return cast(AgentKeyOptions, options)


def needs_pin(key: str) -> bool:
    """Return whether a key is on a smart card, and its PKCS#11 URI does not name a file with the PIN."""
    return KeyLocation.parse(key).needs_pin


def advise_restoring(path: Path | None = None) -> str:
    """Return the remedy for missing keys. ``path`` is where they belong, by default ``~/keyops``."""
    # A whole directory would end up inside an incomplete one, where it is not used.
    is_incomplete = path is not None and any(os.path.exists(path / f"{stem}.pem") for stem in KEY_KINDS.values())
    source = "the files in their directory" if is_incomplete else "their whole directory"
    return (
        f"Restore your keys: copy {source} from your backup or your old computer to "
        f"{path or _get_home()}. If you have no copy, call the officer: new keys cannot answer letters for the old ones"
    )


def _get_home() -> Path:
    return Path.home() / "keyops"


def _explain_no_keys(path: Path) -> OptionError:
    """Return the error for a directory that has no agent's keys."""
    archive = min(path.glob("[!.]*.zip"), default=None)
    hint = f"If {archive.name} there is your backup, unpack it. " if archive else ""
    return OptionError(
        f"your keys were not found in {path}. {hint}{advise_restoring(path)}. If they are elsewhere on this computer, "
        "name their directory with --dir. If your keys came from other tools, such as openssl, save their "
        f"certificates as encryption.pem and signing.pem in {_get_home() / 'NAME'}, and run: keyops-agent check "
        '--key encryption LOCATION --key signing LOCATION (see "With keys from other tools" in docs/for-agents.md). '
        "Only if you are a new agent without keys, run keyops-agent enrol NAME"
    )


def read(path: Path) -> AgentDirectory:
    """Read an agent's name and key locations from a directory. Raise OptionError if no agent has enrolled there."""
    if not (path / "signing.pem").is_file():
        raise _explain_no_keys(path)

    name = read_yaml(path / "agent.yml").get("name", path.name)
    return AgentDirectory(path, str(name), read_key_locations(path))


def read_key_locations(path: Path) -> dict[str, str]:
    """Return, by kind, the recorded or default location of each key whose certificate is in a directory."""
    settings = read_settings(path)
    keys = {}
    for kind, stem in KEY_KINDS.items():
        if (path / f"{stem}.pem").exists():
            keys[kind] = settings.get(f"{kind}_key") or str(path / f"{stem}.key")
    return keys


def read_settings(path: Path) -> dict[str, str]:
    """Return what enrolment has recorded, such as ``signing_key``, with the paths that are valid on this computer."""
    variables = read_yaml(path / SETTINGS_FILE)
    settings = {str(name).removeprefix("keyops_agent_"): str(value or "") for name, value in variables.items()}
    for kind in KEY_KINDS:
        recorded = settings.get(f"{kind}_key")
        if not recorded:
            continue
        locate = moved_paths.locate_file if KeyLocation.parse(recorded).file else moved_paths.locate_card_key
        settings[f"{kind}_key"] = locate(path, recorded)
    return settings


def list_agent_directories(chosen: Path | None) -> list[AgentDirectory]:
    """Return the chosen agent directory, or else all below ``chosen`` or ``~/keyops``, with the preferred ones first.

    An agent who has enrolled again has several. OptionError is raised if there is none.
    """
    root = chosen or _get_home()
    directories = []
    errors = []
    is_exact = chosen is not None and (chosen / "signing.pem").is_file()
    patterns = ("signing.pem",) if is_exact else _SEARCH_PATTERNS
    for pattern in patterns:
        for certificate in sorted(root.glob(pattern)):
            try:
                agent_dir = read(certificate.parent)
                _require_certificates(agent_dir, ["encryption"])
            except (OptionError, KeyNotFound) as error:  # the remains of a failed copy must not hide a complete one
                errors.append(error)
            else:
                directories.append(agent_dir)
    if not directories:
        raise errors[0] if errors else _explain_no_keys(root)
    return directories


def select_preferred(directories: Sequence[AgentDirectory]) -> list[AgentDirectory]:
    """Return the results of ``list_agent_directories`` at the preferred depth. The others may be old copies."""
    depth = len(directories[0].path.parts)
    return [agent_dir for agent_dir in directories if len(agent_dir.path.parts) == depth]


def find_by_key_ids(directories: Sequence[AgentDirectory], key_ids: tuple[str, str]) -> AgentDirectory | None:
    """Return the first directory for these key IDs that has all its key files; else an incomplete one, or None."""
    incomplete = None
    for agent_dir in directories:
        if agent_dir.key_ids != key_ids:
            continue
        if all(os.path.exists(path) for path in agent_dir.key_files):
            return agent_dir
        incomplete = incomplete or agent_dir
    return incomplete


def locate_enrolment(path: Path) -> Path:
    """Return the directory in which to enrol: ``path``, unless its backup was restored one level too deep."""
    candidates = (path, path / path.name, path.parent / path.parent.name / path.name)
    return next((candidate for candidate in candidates if (candidate / "signing.pem").is_file()), path)


def require_certificates(agent_dir: AgentDirectory) -> None:
    """Raise KeyNotFound if a certificate that ``agent.yml`` lists is missing, so that its key would be overlooked."""
    published = read_yaml(agent_dir.path / "agent.yml")
    _require_certificates(agent_dir, [kind for kind in KEY_KINDS if f"{kind}_certificate" in published])


def _require_certificates(agent_dir: AgentDirectory, kinds: Sequence[str]) -> None:
    paths = [agent_dir.get_file_path(kind, "pem") for kind in kinds]
    missing = [path for path in paths if not os.path.exists(path)]
    if missing:
        raise KeyNotFound(f"files of your keys are missing: {', '.join(missing)}. {advise_restoring(agent_dir.path)}")


def replace_keys(agent_dir: AgentDirectory, locations: Mapping[str, str]) -> AgentDirectory:
    """Return the directory with these paths or PKCS#11 URIs for some kinds of key. Nothing is saved."""
    keys = dict(agent_dir.keys)
    for kind, location in locations.items():
        if kind not in keys:
            raise OptionError(
                f"--key {kind}: first save that key's certificate as {agent_dir.get_file_path(kind, 'pem')}. "
                "The officer has it"
            )
        is_on_card = KeyLocation.parse(location).file is None
        if is_on_card and kind == "post_quantum":
            raise OptionError("--key post_quantum: no card holds a post-quantum key; name its file")
        keys[kind] = location if is_on_card else os.path.abspath(os.path.expanduser(location))
    return AgentDirectory(agent_dir.path, agent_dir.name, keys)


def replace_card_library(agent_dir: AgentDirectory, library: Path) -> AgentDirectory:
    """Return the directory with this library for all keys on a card. Nothing is saved."""
    card_keys = {kind: key for kind, key in agent_dir.keys.items() if key not in agent_dir.key_files}
    if not card_keys:
        raise OptionError("--card-library: none of your keys is on a card; omit this option")

    keys = dict(agent_dir.keys)
    for kind, key in card_keys.items():
        keys[kind] = moved_paths.replace_library(key, str(library))
    return AgentDirectory(agent_dir.path, agent_dir.name, keys)


def read_yaml(path: Path) -> dict[str, Any]:
    """Return the mapping in a YAML file, or an empty mapping if the file does not exist."""
    if not path.exists():
        return {}

    try:
        value = yaml.safe_load(path.read_bytes())
    except yaml.YAMLError:
        value = None  # the error's message quotes the file, which may contain a credential
    if not isinstance(value, dict):
        raise OptionError(f"{path} is not a plain YAML mapping")
    return value


def fill_defaults(spec: ArgumentSpec, values: Mapping[str, object]) -> dict[str, Any]:
    """Return these option values, completed with the defaults of an Ansible argument spec."""
    options: dict[str, Any] = {name: option.get("default") for name, option in spec.items()}
    options.update(values)
    return options
