#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report whether archived keys can be recovered today."""

from __future__ import annotations

DOCUMENTATION = r"""
module: archive_status
short_description: Report whether archived keys can be recovered today
version_added: 1.0.0
description:
  - Compares every archived key with the current recovery agents, and lists pending recovery requests and decisions,
    holds, freezes, deposits, the last drill and the next steps.
  - Reports the certificates of the inventory's hosts, their services and their CAs, as runs have last recorded them.
  - Runs on the controller, contacts no host, and does not change the vault. A vault server requires the duty
    C(auditor).
  - The module does not fail when a key is not recoverable; check RV(not_recoverable), as the playbook C(status) does.
options:
  recovery_groups:
    description:
      - The current recovery groups of all hosts, in the same format as for M(keyops.lifecycle.key_archive). Required if
        the vault contains archived keys.
  find:
    description:
      - Show the keys with this owner, host, e-mail address, certificate serial number, SHA-1 or SHA-256 thumbprint, or
        key ID prefix of at least six digits, with their history. The module fails if there is none.
    type: str
  dest:
    description:
      - File on the controller to which RV(status) is written as JSON, with one item in C(keys) for each key, or for
        each key that matches O(find). Only an earlier status file is replaced.
    type: path
  accepted:
    description:
      - Findings that are temporarily accepted, as for M(keyops.lifecycle.fleet_audit). RV(findings) omits them.
    type: list
    elements: dict
    default: []
    version_added: 2.0.0
    suboptions:
      id:
        description: ID or slug of the finding type, such as V(KL031) or V(key-lost).
        type: str
        required: true
      host:
        description: Only on this host.
        type: str
      place:
        description:
          - Only at this location. C(*) matches any text.
          - A pattern that has a wildcard in its top-level directory, such as C(/*) or C(/s*), also requires a host, a
            key ID or a fingerprint.
        type: str
      key_id:
        description: Only for this key.
        type: str
      fingerprint:
        description: Only this finding, from RV(findings).
        type: str
      reason:
        description: Why it is accepted.
        type: str
        required: true
      expires:
        description: Last day of the acceptance, C(YYYY-MM-DD), within a year. After that the finding counts again.
        type: str
        required: true
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.fleet_audit
  - module: keyops.lifecycle.key_archive_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Require that all keys of Alice are recoverable
  keyops.lifecycle.archive_status:
    vault:
      path: /srv/keyops/vault.db
    recovery_groups: "{{ keyops_recovery_groups }}"
    find: alice@example.com
  register: archive
  failed_when: archive is failed or archive.not_recoverable > 0
"""

RETURN = r"""
not_recoverable:
  description: Number of keys that are neither recoverable nor destroyed; with O(find), among those that match.
  returned: success
  type: int
unprotected_volumes:
  description:
    - Number of LUKS volumes whose disk key is stale or not recoverable; with O(find), among the keys that match.
  returned: success
  type: int
  version_added: 1.1.0
findings:
  description:
    - The findings of the audit that the vault alone shows, and that are not accepted, such as a lost key or an
      unfinished incident. Each has C(id), C(host), C(place), C(key_id), C(fingerprint) and C(text).
    - With O(find), it is empty.
  returned: success
  type: list
  elements: dict
  version_added: 2.0.0
status:
  description: The summary of the whole vault, in the format C(keyops-status/1) of C(docs/reference/status.md).
  returned: success
  type: dict
results:
  description: The keys that match O(find), as the items of C(keys) in that format.
  returned: success
  type: list
  elements: dict
lines:
  description: The summary, or the keys that match O(find), as human-readable text. The wording may change.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.CURRENT_GROUPS,
    **option_specs.ACCEPTED,
    "find": {"type": "str"},
    "dest": {"type": "path"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
