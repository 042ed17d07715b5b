#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a host can be retired, and record its retirement."""

from __future__ import annotations

DOCUMENTATION = r"""
module: host_retirement
short_description: "Internal: Check that a host can be retired, and record its retirement"
version_added: 1.0.0
description:
  - Fails unless the current agents can recover every decryption key of the host. Returns the keys to remove and the
    certificates to revoke. The playbook C(retire_host) removes and revokes them.
  - Certificates are returned only for keys that end with the host, not for keys that it has exported or imported.
  - A vault server requires the duty C(migrator).
options:
  host:
    description:
      - Inventory name of the host. With O(found) and O(finish), the task must run on it.
      - Without O(found), it may be several names, separated by commas.
    type: str
    required: true
  other_hosts:
    description:
      - The hosts that other tasks are about to retire, or to return to service. A mistyped name fails this task too.
      - Their copies do not keep a key in use, so RV(to_revoke) is only a prediction. Record all retirements, and then
        get the certificates without this option.
    type: list
    elements: str
    default: []
    version_added: 1.1.0
  other_serials:
    description: Serial numbers that O(revoked_by_hand) may have, although they are not in RV(serials).
    type: list
    elements: str
    default: []
    version_added: 1.1.0
  found:
    description: >-
      The result of M(keyops.lifecycle.private_key_info) with a search. If omitted, the host is assumed to no longer
      exist.
    type: dict
  expendable:
    description: >-
      Paths of keys that may be removed, with their predecessors, successors and copies, although the current agents
      cannot recover them.
    type: list
    elements: str
    default: []
  record:
    description: >-
      Whether to record the retirement. Set this before the keys are removed, so that no run generates new ones after an
      interruption.
    type: bool
    default: false
    version_added: 1.1.0
  finish:
    description: >-
      Whether to remove the host's state and record the retirement. Set this after the keys have been removed.
    type: bool
    default: false
  rebuilt:
    description: Whether to return a retired host name to service.
    type: bool
    default: false
  revoke_removed:
    description:
      - Whether the keys that were removed from the host before its retirement end with it, so that their certificates
        are revoked. By default they do not, because such a key may have been moved.
    type: bool
    default: false
    version_added: 2.0.0
  _playbook_step:
    description: Internal. The step of the playbook. Those after V(check) reuse what it has read of the vault's history.
    type: str
    version_added: 1.7.0
  _crl_entries:
    description: Internal. The revocations that the step V(confirm) looks for in each C(crl_file).
    type: list
    elements: dict
    default: []
    version_added: 2.0.0
extends_documentation_fragment:
  - keyops.lifecycle.options.revocations
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_compromise
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Record the retirement of a scrapped host
  keyops.lifecycle.host_retirement:
    vault:
      path: /srv/keyops/vault.db
    host: mail1
    reason: scrapped
    finish: true
"""

RETURN = r"""
results:
  description: The keys to remove, as input for the filter P(keyops.lifecycle.retired_keys#filter).
  returned: success
  type: list
  elements: dict
to_confirm:
  description: >-
    The PEM certificates that the vault notes as revoked. Submit them again to each issuer of the kind C(authority),
    whose records may have been lost, and add the results to O(revoked).
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
to_revoke:
  description: The certificates to submit to their issuers for revocation, in PEM format.
  returned: success
  type: list
  elements: str
compromised:
  description: The PEM certificates of banned keys that end with the host. Their reason is C(keyCompromise).
  returned: success
  type: list
  elements: str
  version_added: 1.4.0
serials:
  description: The serial numbers of the unexpired certificates that end with the host.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
left:
  description: The remaining manual steps. Those that can be accepted are reported as problems of the run instead.
  returned: success
  type: list
  elements: str
lines:
  description: The lines of the report.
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
    **option_specs.CURRENT_GROUPS,
    **option_specs.REVOCATIONS,
    **option_specs.STATE_DIR,
    "host": {"type": "str", "required": True},
    "other_hosts": {"type": "list", "elements": "str", "default": []},
    "other_serials": {"type": "list", "elements": "str", "default": []},
    "found": {"type": "dict"},
    "expendable": {"type": "list", "elements": "str", "default": []},
    "record": {"type": "bool", "default": False},
    "finish": {"type": "bool", "default": False},
    "rebuilt": {"type": "bool", "default": False},
    "revoke_removed": {"type": "bool", "default": False},
    "_playbook_step": {"type": "str"},
    "_crl_entries": {"type": "list", "elements": "dict", "default": []},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import host_retirement

    run_module(ARGUMENT_SPEC, host_retirement.run)


if __name__ == "__main__":
    main()
