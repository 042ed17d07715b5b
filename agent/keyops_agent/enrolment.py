# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, certify and test a recovery agent's keys."""

from __future__ import annotations

import os
import textwrap
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, cast

import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import algorithms as known_algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyUnreadable, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import x509_loading
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    post_quantum_keys,
    post_quantum_layer,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import agent_key_checks
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_files, keys_of_agent
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    agent_certificates as certificates_protocol,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    agent_post_quantum_key as post_quantum_protocol,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import csr as csr_protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key as key_protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import AgentKeyOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr_content import RequestOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import (
    agent_certificates,
    agent_post_quantum_key,
    csr,
    private_key,
)
from keyops_agent.dialogue import UnlockedKeyOptions
from keyops_agent.directory import KEY_KINDS, AgentDirectory, fill_defaults, read_yaml
from keyops_agent.moved_paths import SETTINGS_FILE


class _CertificateOptions(certificates_protocol.Options):
    """The options of agent_certificates, with the keys that are already loaded."""

    key_ring: KeyRing


class _PostQuantumOptions(post_quantum_protocol.Options):
    """The options of agent_post_quantum_key, with the keys that are already loaded."""

    key_ring: KeyRing


def check_algorithms(algorithms: Mapping[str, str]) -> None:
    """Raise OptionError unless a recovery agent can use each of these algorithms for its kind of key."""
    for kind, name in algorithms.items():
        choices = [choice for choice in option_specs.ALGORITHMS if _is_suitable(kind, choice)]
        if name not in choices:
            raise OptionError(f"--algorithm: an agent's {kind} key cannot be {name}; choose from {', '.join(choices)}")


def _is_suitable(kind: str, name: str) -> bool:
    if kind == "post_quantum":
        return known_algorithms.is_kem(name)
    algorithm = known_algorithms.find_by_name(name)
    if algorithm is None or not algorithm.for_agents:
        return False
    if kind == "wrapping":
        return algorithm is known_algorithms.RSA
    return bool(algorithm.signature_scheme if kind == "signing" else algorithm.challenge)


def require_kem(agent_dir: AgentDirectory, options: AgentKeyOptions, algorithm: str) -> None:
    """Raise OptionError if enrolment would not leave the agent with an ML-KEM key of at least this strength."""
    path = agent_dir.keys["post_quantum"]
    if not os.path.exists(path):
        return
    key = post_quantum_keys.read_file(key_files.read_content(path), options["post_quantum_key_passphrase"])
    mismatch = agent_post_quantum_key.explain_weaker_key(path, key, algorithm)
    if mismatch:
        raise OptionError(f"--algorithm: {mismatch}")


def save_added_post_quantum_key(agent_dir: AgentDirectory) -> None:
    """Note the ML-KEM key's path for an agent with a card who had enrolled without such a key."""
    settings = read_yaml(agent_dir.path / SETTINGS_FILE)
    if "post_quantum" in agent_dir.keys and settings.get("keyops_agent_post_quantum_key") == "":
        settings["keyops_agent_post_quantum_key"] = agent_dir.keys["post_quantum"]
        _save_settings(agent_dir, settings)


def save_key_locations(agent_dir: AgentDirectory) -> None:
    """Record where the agent's keys are on this computer, and keep the other settings."""
    settings = read_yaml(agent_dir.path / SETTINGS_FILE)
    for kind, key in agent_dir.keys.items():
        settings[f"keyops_agent_{kind}_key"] = key
    _save_settings(agent_dir, settings)


def _save_settings(agent_dir: AgentDirectory, settings: Mapping[str, str]) -> None:
    content = yaml.safe_dump(settings, width=1000).encode()
    safe_files.replace(safe_files.NewFile(str(agent_dir.path / SETTINGS_FILE), content))


def generate_keys(
    agent_dir: AgentDirectory, options: AgentKeyOptions, algorithms: Mapping[str, str], findings: Sequence[str]
) -> None:
    """Generate a recovery agent's missing keys and their CSRs, except for the post-quantum key. Existing keys are kept.

    Args:
        algorithms: The algorithm for each kind of key: ``encryption``, ``signing`` and ``wrapping``.
        findings: The accepted weaknesses of the signing key's smart card, as names of tests that it may fail.
    """
    safe_files.create_private_directory(str(agent_dir.path))

    key_items = []
    csr_items = []
    for kind in agent_dir.keys:
        if kind == "post_quantum":
            continue
        key_item = _build_key_item(agent_dir, kind, options, algorithms[kind], findings)
        key_items.append(key_item)
        csr_items.append(_build_csr_item(agent_dir, kind, key_item))

    state_dir = str(agent_dir.path / "state")
    key_options = key_protocol.Options(
        keys=key_items, state_dir=state_dir, policy=None, recovery_groups=[], key_owner=None
    )
    private_key.run(HostTask(key_options))
    csr_options = csr_protocol.Options(keys=csr_items, state_dir=state_dir, policy=None)
    csr.run(HostTask(csr_options))

    if any(key != agent_dir.get_file_path(kind, "key") for kind, key in agent_dir.keys.items()):
        settings = {f"keyops_agent_{kind}_key": agent_dir.keys.get(kind, "") for kind in KEY_KINDS}
        for kind, algorithm in algorithms.items():
            settings[f"keyops_agent_{kind}_algorithm"] = algorithm
        _save_settings(agent_dir, settings)


def _build_key_item(
    agent_dir: AgentDirectory, kind: str, options: AgentKeyOptions, algorithm: str, findings: Sequence[str]
) -> key_protocol.KeyItem:
    """Return the options with which the Ansible module private_key generates one of a recovery agent's keys.

    ``kind`` is ``encryption``, ``signing`` or ``wrapping``, and ``options`` has the passphrase or PIN. ``findings``
    lists the accepted weaknesses of the signing key's smart card, as names of tests that it may fail.
    """
    options_by_name: Mapping[str, Any] = options  # the option names depend on the kind of key
    item = cast(key_protocol.KeyItem, fill_defaults(option_specs.NEW_KEYS["keys"]["options"], {}))
    item["key"] = agent_dir.keys[kind]
    item["algorithm"] = algorithm
    item["passphrase"] = options_by_name[f"{kind}_key_passphrase"]
    item["pin"] = options_by_name[f"{kind}_key_pin"]

    if kind == "signing":
        item["usage"] = "signature"
    elif algorithm.startswith("rsa"):
        item["usage"] = "key_transport"
    else:
        item["usage"] = "key_agreement"

    if KeyLocation.parse(agent_dir.keys[kind]).capabilities.enforces_key_attributes:
        if kind == "signing":
            item["accept_findings"] = list(findings)
        else:
            csr_content = cast(RequestOptions, fill_defaults(option_specs.CSR_CONTENT, {}))
            csr_content["subject"] = {"CN": _build_common_name(agent_dir, kind)}
            item["request"] = csr_content
            item["archive"] = "never"
    return item


def _build_csr_item(agent_dir: AgentDirectory, kind: str, key_item: key_protocol.KeyItem) -> csr_protocol.KeyItem:
    """Return the options with which the Ansible module csr writes the CSR for one of a recovery agent's keys.

    ``kind`` says which key, such as ``signing``, and ``key_item`` has the options that generated it.
    """
    spec: Any = option_specs.CSR_KEYS["keys"]["options"]
    item = cast(csr_protocol.KeyItem, fill_defaults(spec, {}))
    item["key"] = key_item["key"]
    item["usage"] = key_item["usage"]
    item["passphrase"] = key_item["passphrase"]
    item["pin"] = key_item["pin"]
    item["subject"] = {"CN": _build_common_name(agent_dir, kind)}
    item["path"] = agent_dir.get_file_path(kind, "csr")
    item["require_receipt"] = False
    return item


def _build_common_name(agent_dir: AgentDirectory, kind: str) -> str:
    """Return the common name in the certificate for one kind of the agent's keys."""
    return f"{agent_dir.name} ({kind})"


def certify(
    agent_dir: AgentDirectory, options: UnlockedKeyOptions, days: int, extension: str = "pem", kem: str = "ml-kem-768"
) -> None:
    """Issue a recovery agent's missing certificates, valid for ``days``, and generate a missing ML-KEM key.

    Args:
        extension: The file name extension of the certificates.
        kem: The parameter set of a new ML-KEM key.
    """
    wrapping_csr = None
    wrapping_certificate = None
    if "wrapping" in agent_dir.keys:
        wrapping_csr = agent_dir.get_file_path("wrapping", "csr")
        wrapping_certificate = agent_dir.get_file_path("wrapping", extension)

    certificate_options = _CertificateOptions(
        signing_key=options["signing_key"],
        signing_key_passphrase=options["signing_key_passphrase"],
        signing_key_pin=options["signing_key_pin"],
        signing_request=agent_dir.get_file_path("signing", "csr"),
        signing_certificate=agent_dir.get_file_path("signing", extension),
        encryption_key=options["encryption_key"],
        encryption_key_passphrase=options["encryption_key_passphrase"],
        encryption_key_pin=options["encryption_key_pin"],
        encryption_request=agent_dir.get_file_path("encryption", "csr"),
        encryption_certificate=agent_dir.get_file_path("encryption", extension),
        wrapping_key=options["wrapping_key"],
        wrapping_key_passphrase=options["wrapping_key_passphrase"],
        wrapping_key_pin=options["wrapping_key_pin"],
        wrapping_request=wrapping_csr,
        wrapping_certificate=wrapping_certificate,
        days=days,
        key_ring=options["key_ring"],
    )
    agent_certificates.run(HostTask(certificate_options))

    if "post_quantum" in agent_dir.keys:
        post_quantum_options = _PostQuantumOptions(
            key=agent_dir.keys["post_quantum"],
            passphrase=options["post_quantum_key_passphrase"],
            certificate=agent_dir.get_file_path("post_quantum", extension),
            algorithm=kem,
            signing_key=options["signing_key"],
            signing_key_passphrase=options["signing_key_passphrase"],
            signing_key_pin=options["signing_key_pin"],
            signing_certificate=agent_dir.get_file_path("signing", extension),
            days=days,
            key_ring=options["key_ring"],
        )
        agent_post_quantum_key.run(HostTask(post_quantum_options))


def require_renewable(agent_dir: AgentDirectory) -> None:
    """Raise OptionError if a CA has issued the agent's certificates."""
    signing_certificate = x509_loading.load_certificate(agent_dir.read_certificate("signing"))
    if signing_certificate.issuer != signing_certificate.subject:
        raise OptionError(f"a CA issued your certificates: put its new ones into {agent_dir.path}, and run enrol again")


def renew(agent_dir: AgentDirectory, options: UnlockedKeyOptions, days: int) -> None:
    """Replace the agent's self-signed certificates, and keep the old ones as ``*.pem.old``."""
    require_renewable(agent_dir)
    for kind in agent_dir.keys:
        safe_files.remove(agent_dir.get_file_path(kind, "pem.new"))
    certify(agent_dir, options, days, "pem.new")

    for kind in agent_dir.keys:
        path = agent_dir.get_file_path(kind, "pem")
        old = safe_files.NewFile(f"{path}.old", safe_files.read_file(path), 0o644)
        new = safe_files.NewFile(path, safe_files.read_file(f"{path}.new"), 0o644)
        safe_files.replace_all([old, new])
        safe_files.remove(f"{path}.new")


def write_public_file(agent_dir: AgentDirectory) -> Path:
    """Write the recovery agent's name and certificates to ``agent.yml``, for the Ansible inventory; return its path."""
    text = yaml.safe_dump({"name": agent_dir.name}, allow_unicode=True)
    for kind in agent_dir.keys:
        certificate = pem.write("CERTIFICATE", agent_dir.read_certificate(kind)).decode()
        text += f"{kind}_certificate: |\n{textwrap.indent(certificate, '  ')}"

    path = agent_dir.path / "agent.yml"
    safe_files.replace(safe_files.NewFile(str(path), text.encode(), 0o644))
    return path


def check_keys(agent_dir: AgentDirectory, options: AgentKeyOptions) -> None:
    """Raise KeyopsError unless each of the agent's private keys works and matches its certificate."""
    with keys_of_agent.open_keys(options) as keys:
        if (keys.agent_id, keys.signer_id) != agent_dir.key_ids:
            raise KeyUnreadable(f"the keys in {agent_dir.path} do not match the certificates there")

        trials = {
            "encryption": agent_key_checks.check_share_decryption,
            "wrapping": agent_key_checks.check_session_key_decryption,
        }
        for kind, try_key in trials.items():
            if kind in agent_dir.keys:
                certificate = x509_loading.load_certificate(agent_dir.read_certificate(kind))
                try_key(f"{kind}_key", certificate, getattr(keys, f"{kind}_key"))

        if keys.load_post_quantum_key and "post_quantum" in agent_dir.keys:
            certified = post_quantum_layer.read_recipient(agent_dir.read_certificate("post_quantum")).public_key
            actual = post_quantum_keys.encode_public_key(keys.load_post_quantum_key())
            if actual != certified:
                raise KeyUnreadable(f"{agent_dir.keys['post_quantum']} does not match its certificate")
