# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent's keys and certificates, made by the flows that the role ``agent`` uses."""

from __future__ import annotations

import os
import shutil
import textwrap
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, cast

import yaml
from cryptography import x509

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import agent_trial
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyUnreadable, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import keys_of_agent
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, reference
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
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys, post_quantum_layer
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import (
    agent_certificates,
    agent_post_quantum_key,
    csr,
    private_key,
)
from keyops_agent.dialogue import UnlockedKeyOptions
from keyops_agent.directory import KINDS, AgentDirectory, fill_defaults


class _CertificateOptions(certificates_protocol.Options):
    """The options of agent_certificates, with the keys that are already loaded."""

    key_ring: KeyRing


class _PostQuantumOptions(post_quantum_protocol.Options):
    """The options of agent_post_quantum_key, with the keys that are already loaded."""

    key_ring: KeyRing


def generate_keys(
    own: AgentDirectory, options: AgentKeyOptions, algorithms: Mapping[str, str], findings: Sequence[str]
) -> None:
    """Generate the missing keys and their CSRs. Existing keys are kept."""
    safe_files.make_private_folder(str(own.path))
    csr_spec: Any = _options.REQUESTED_KEYS["keys"]["options"]
    by_name: Mapping[str, Any] = options  # the option names depend on the kind of key
    keys = []
    requests = []
    for kind in (kind for kind in own.keys if kind != "post_quantum"):
        usage = "key_transport" if algorithms[kind].startswith("rsa") else "key_agreement"
        subject = {"CN": f"{own.name} ({kind})"}

        item = cast(key_protocol.KeyItem, fill_defaults(_options.NEW_KEYS["keys"]["options"], {}))
        item["key"] = own.keys[kind]
        item["usage"] = "signature" if kind == "signing" else usage
        item["algorithm"] = algorithms[kind]
        item["passphrase"] = by_name[f"{kind}_key_passphrase"]
        item["pin"] = by_name[f"{kind}_key_pin"]
        if reference.is_token(own.keys[kind]):
            if kind == "signing":
                item["accept_findings"] = list(findings)
            else:
                content = cast(RequestOptions, fill_defaults(_options.REQUESTED, {}))
                content["subject"] = subject
                item["request"] = content
                item["archive"] = "never"
        keys.append(item)

        request = cast(csr_protocol.KeyItem, fill_defaults(csr_spec, {}))
        request["key"] = item["key"]
        request["usage"] = item["usage"]
        request["passphrase"] = item["passphrase"]
        request["pin"] = item["pin"]
        request["subject"] = subject
        request["path"] = own.locate(kind, "csr")
        request["require_receipt"] = False
        requests.append(request)
    state_dir = str(own.path / "state")
    private_key.run(HostTask(key_protocol.Options(keys=keys, state_dir=state_dir, policy=None, recovery_groups=[])))
    csr.run(HostTask(csr_protocol.Options(keys=requests, state_dir=state_dir, policy=None)))
    if len(own.key_files) < len(own.keys):
        noted = {f"keyops_agent_{kind}_key": own.keys.get(kind, "") for kind in KINDS}
        noted.update({f"keyops_agent_{kind}_algorithm": name for kind, name in algorithms.items()})
        safe_files.replace(safe_files.NewFile(str(own.path / "places.yml"), yaml.safe_dump(noted, width=1000).encode()))


def certify(own: AgentDirectory, options: UnlockedKeyOptions, days: int, ending: str = "pem") -> None:
    """Issue the certificates that are missing, and generate a missing post-quantum key."""
    has_wrapping = "wrapping" in own.keys
    certificate_options = _CertificateOptions(
        signing_key=options["signing_key"],
        signing_key_passphrase=options["signing_key_passphrase"],
        signing_key_pin=options["signing_key_pin"],
        signing_request=own.locate("signing", "csr"),
        signing_certificate=own.locate("signing", ending),
        encryption_key=options["encryption_key"],
        encryption_key_passphrase=options["encryption_key_passphrase"],
        encryption_key_pin=options["encryption_key_pin"],
        encryption_request=own.locate("encryption", "csr"),
        encryption_certificate=own.locate("encryption", ending),
        wrapping_key=options["wrapping_key"],
        wrapping_key_passphrase=options["wrapping_key_passphrase"],
        wrapping_key_pin=options["wrapping_key_pin"],
        wrapping_request=own.locate("wrapping", "csr") if has_wrapping else None,
        wrapping_certificate=own.locate("wrapping", ending) if has_wrapping else None,
        days=days,
        key_ring=options["key_ring"],
    )
    agent_certificates.run(HostTask(certificate_options))
    if "post_quantum" in own.keys:
        post_quantum_options = _PostQuantumOptions(
            key=own.keys["post_quantum"],
            passphrase=options["post_quantum_key_passphrase"],
            certificate=own.locate("post_quantum", ending),
            algorithm="ml-kem-768",
            required=True,
            signing_key=options["signing_key"],
            signing_key_passphrase=options["signing_key_passphrase"],
            signing_key_pin=options["signing_key_pin"],
            signing_certificate=own.locate("signing", ending),
            days=days,
            key_ring=options["key_ring"],
        )
        agent_post_quantum_key.run(HostTask(post_quantum_options))


def renew(own: AgentDirectory, options: UnlockedKeyOptions, days: int) -> None:
    """Issue new certificates for the same keys. The old ones are kept as ``*.pem.old``."""
    signing = x509.load_der_x509_certificate(own.read_certificate("signing"))
    if signing.issuer != signing.subject:
        raise OptionError(f"a CA issued your certificates: put its new ones into {own.path}, and run enrol again")
    for kind in own.keys:
        safe_files.remove(own.locate(kind, "pem.new"))
    certify(own, options, days, "pem.new")
    for kind in own.keys:
        shutil.copyfile(own.locate(kind, "pem"), own.locate(kind, "pem.old"))
        os.replace(own.locate(kind, "pem.new"), own.locate(kind, "pem"))


def write_public_file(own: AgentDirectory) -> Path:
    """Write ``agent.yml``, which the officer puts into the inventory."""
    text = yaml.safe_dump({"name": own.name}, allow_unicode=True)
    for kind in own.keys:
        certificate = pem.write("CERTIFICATE", own.read_certificate(kind)).decode()
        text += f"{kind}_certificate: |\n{textwrap.indent(certificate, '  ')}"
    safe_files.replace(safe_files.NewFile(str(own.path / "agent.yml"), text.encode(), 0o644))
    return own.path / "agent.yml"


def check_keys(own: AgentDirectory, options: AgentKeyOptions) -> None:
    """Raise KeyopsError unless each key works, and is that of its certificate."""
    with keys_of_agent.opened(options) as keys:
        if (keys.agent_id, keys.signer_id) != own.ids:
            raise KeyUnreadable(f"the keys in {own.path} do not match the certificates there")
        for kind, trial in (("encryption", agent_trial.try_share), ("wrapping", agent_trial.try_session_key)):
            if kind in own.keys:
                certificate = x509.load_der_x509_certificate(own.read_certificate(kind))
                trial(f"{kind}_key", certificate, getattr(keys, f"{kind}_key"))
        if keys.load_post_quantum_key and "post_quantum" in own.keys:
            certified = post_quantum_layer.read_recipient(own.read_certificate("post_quantum")).public_key
            if post_quantum_keys.encode_public_key(keys.load_post_quantum_key()) != certified:
                raise KeyUnreadable(f"{own.keys['post_quantum']} does not match its certificate")
