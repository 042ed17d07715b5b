#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Approve a recovery request by releasing an agent's shares."""

from __future__ import annotations

DOCUMENTATION = r"""
module: recovery_approval
short_description: "Internal: Approve a recovery request by releasing an agent's shares"
version_added: 1.0.0
description:
  - The role P(keyops.lifecycle.testing#role) uses this module. A real agent answers a letter with C(keyops-agent).
  - Runs where the agent's keys are, with C(connection=local); other connections are rejected.
  - Recomputes the ID of the recovery request, verifies the requester's signature, decrypts the agent's shares, and
    checks that the archive record, the share and the request match. It then encrypts the shares to the request's
    ephemeral key and signs the approval.
  - No shares are released if the request was signed with the agent's own key, is for a different owner or has expired,
    or if the key is frozen.
  - One run approves all requested keys. If the agent has no valid share of a key, RV(results[].problems) and a warning
    report this, and the other keys are approved. The task fails if no share can be released.
options:
  request_id:
    description: ID of the recovery request, as the agent received it out of band.
    type: str
    required: true
  expected_owner:
    description: The key owner, as the agent received the name out of band.
    type: str
    required: true
  allow_file:
    description:
      - Allow keys that were archived from a token to be recovered to files, if the recovery request specifies that.
      - Otherwise no share is released for such a key. Recovery to a token requires this option only if the
        request has the key pass through the host's memory.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.own_agent
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.recovery_request
  - module: keyops.lifecycle.key_recovery
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Approve as an agent of a test
  keyops.lifecycle.recovery_approval:
    vault:
      path: /tmp/test/vault.db
    request_id: "{{ keyops_request.request_id }}"
    expected_owner: mail.example.com
    agent: agent-1
    encryption_key: /tmp/test/agent-1-encryption.key
    signing_key: /tmp/test/agent-1-signing.key
  delegate_to: localhost
"""

RETURN = r"""
request_id:
  description: ID of the approved recovery request.
  returned: success
  type: str
key_owner:
  description: The owner of the requested keys.
  returned: success
  type: str
reason:
  description: The requester's reason.
  returned: success
  type: str
host:
  description: The host on which the keys will be recovered.
  returned: success
  type: str
requester:
  description: >-
    The requester, according to the certificate whose key signed the recovery request. The certificate is not validated.
  returned: success
  type: dict
  contains:
    subject:
      description: Subject of the certificate. Control characters are escaped as C(\u) and four digits.
      type: str
      returned: success
      sample: CN=admin
    key_id:
      description: Key ID of the certificate.
      type: str
      returned: success
results:
  description: One item per requested key.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    agent:
      description: Name of the agent.
      type: str
      returned: success
    agent_id:
      description: Key ID of the agent's encryption key.
      type: str
      returned: success
    changed:
      description: Whether an approval was written, or would be.
      type: bool
      returned: success
    groups:
      description: The recovery groups whose shares were released. Empty if no share of this key was released.
      type: list
      elements: str
      returned: success
    target:
      description: >-
        The key reference to which the key will be recovered. Empty if the request specifies none, in which case the
        target is a file. Control characters are escaped as C(\u) and four digits. The host's claim that the target is a
        token cannot be verified.
      type: str
      returned: when the recovery request contains it
    usages:
      description: The key's usages, according to the revisions whose shares were released.
      type: list
      elements: str
      returned: success
      sample: [key_transport]
    places:
      description: >-
        The locations from which the key was archived, according to the same revisions. They are not otherwise verified.
        Control characters are escaped as C(\u) and four digits.
      type: list
      elements: dict
      returned: success
      contains:
        host:
          description: Inventory name of the host.
          type: str
          returned: success
        place:
          description: Key reference on that host.
          type: str
          returned: success
    problems:
      description: Revisions for which nothing was released, and why.
      type: list
      elements: str
      returned: success
volumes:
  description: The LUKS volumes whose disk keys are requested, each with its UUID and host.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
unreleased:
  description: For each key whose share could not be released, the reason. Keys of other agents are not listed.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "request_id": {"type": "str", "required": True},
    "expected_owner": {"type": "str", "required": True},
    **option_specs.AGENT_KEYS,
    "allow_file": {"type": "bool", "default": False},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import recovery_approval

    run_module(ARGUMENT_SPEC, recovery_approval.run)


if __name__ == "__main__":
    main()
