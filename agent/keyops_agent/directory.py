# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a recovery agent's directory of keys and certificates.

The playbook ``enrol`` and the command ``keyops-agent enrol`` create the same layout.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import AgentKeyOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import agent_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation

#: By kind of key, as the option names have it, the stem of its file names.
KEY_KINDS = {"encryption": "encryption", "signing": "signing", "wrapping": "wrapping", "post_quantum": "post-quantum"}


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
        options: dict[str, str | None] = dict.fromkeys(_options.AGENT_KEYS)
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


def read(path: Path) -> AgentDirectory:
    """Read an agent's name and key locations from a directory. Raise OptionError if no agent has enrolled there."""
    if not (path / "signing.pem").is_file():
        raise OptionError(f"no agent has enrolled in {path}; name the directory with --dir, or run keyops-agent enrol")

    settings = read_yaml(path / "places.yml")
    keys = {}
    for kind, stem in KEY_KINDS.items():
        if (path / f"{stem}.pem").exists():
            keys[kind] = settings.get(f"keyops_agent_{kind}_key") or str(path / f"{stem}.key")

    name = read_yaml(path / "agent.yml").get("name", path.name)
    return AgentDirectory(path, str(name), keys)


def list_agent_directories(chosen: Path | None) -> list[AgentDirectory]:
    """Return the chosen agent directory, or else all agent directories below ``~/keyops``.

    An agent who has enrolled again has several. OptionError is raised if there is none.
    """
    home = Path.home() / "keyops"
    if chosen:
        return [read(chosen)]

    paths = sorted(certificate.parent for certificate in home.glob("*/signing.pem"))
    if not paths:
        return [read(home)]
    return [read(path) for path in paths]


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
