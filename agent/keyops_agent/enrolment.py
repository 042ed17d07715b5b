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
from typing import Any

import yaml
from cryptography import x509

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import agent_trial
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyUnreadable, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import keys_of_agent
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys, post_quantum_layer
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import (
    agent_certificates,
    agent_post_quantum_key,
    csr,
    private_key,
)
from keyops_agent.directory import KINDS, AgentDirectory, fill_defaults


def generate_keys(own: AgentDirectory, options: dict, algorithms: Mapping[str, str], findings: Sequence[str]) -> None:
    """Generate the missing keys and their CSRs. Existing keys are kept."""
    safe_files.make_private_folder(str(own.path))
    csr_spec: Any = _options.REQUESTED_KEYS["keys"]["options"]
    keys = []
    requests = []
    for kind in (kind for kind in own.keys if kind != "post_quantum"):
        usage = "key_transport" if algorithms[kind].startswith("rsa") else "key_agreement"
        secrets = {name: options[f"{kind}_key_{name}"] for name in ("passphrase", "pin")}
        item = {"key": own.keys[kind], "usage": "signature" if kind == "signing" else usage, **secrets}
        subject = {"subject": {"CN": f"{own.name} ({kind})"}}
        path = own.locate(kind, "csr")
        requests.append(fill_defaults(csr_spec, {**item, **subject, "path": path, "require_receipt": False}))
        if reference.is_token(own.keys[kind]):
            decrypting = {"archive": "never", "request": fill_defaults(_options.REQUESTED, subject)}
            item.update({"accept_findings": list(findings)} if kind == "signing" else decrypting)
        keys.append(fill_defaults(_options.NEW_KEYS["keys"]["options"], {**item, "algorithm": algorithms[kind]}))
    for flow, items in ((private_key.run, keys), (csr.run, requests)):
        flow(HostTask({"keys": items, "state_dir": str(own.path / "state")}))
    if len(own.key_files) < len(own.keys):
        noted = {f"keyops_agent_{kind}_key": own.keys.get(kind, "") for kind in KINDS}
        noted.update({f"keyops_agent_{kind}_algorithm": name for kind, name in algorithms.items()})
        safe_files.replace(safe_files.NewFile(str(own.path / "places.yml"), yaml.safe_dump(noted, width=1000).encode()))


def certify(own: AgentDirectory, options: dict, days: int, ending: str = "pem") -> None:
    """Issue the certificates that are missing, and generate a missing post-quantum key."""
    params = {**options, "days": days}
    for kind in own.keys:
        params.update({f"{kind}_request": own.locate(kind, "csr"), f"{kind}_certificate": own.locate(kind, ending)})
    agent_certificates.run(HostTask(params))
    if "post_quantum" in own.keys:
        params.update(key=own.keys["post_quantum"], passphrase=options["post_quantum_key_passphrase"])
        params.update(certificate=own.locate("post_quantum", ending), algorithm="ml-kem-768", required=True)
        agent_post_quantum_key.run(HostTask(params))


def renew(own: AgentDirectory, options: dict, days: int) -> None:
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


def check_keys(own: AgentDirectory, options: dict) -> None:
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
