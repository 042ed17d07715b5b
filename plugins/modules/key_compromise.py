#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ban compromised keys and report the remaining steps."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_compromise
short_description: "Internal: Ban compromised keys and report the remaining steps"
version_added: 1.0.0
description:
  - A banned key is never provisioned, certified, adopted or delivered again. An archived one stays recoverable. A ban
    cannot be undone.
  - The playbook C(compromise) calls this module, replaces the keys, and revokes their certificates.
  - A vault server requires the duty C(migrator); for O(departed_owner) and O(unused_certificates), C(archiver)
    suffices.
options:
  key_ids:
    description: IDs of the compromised keys. An ID that is found neither in the vault nor by a search is not banned.
    type: list
    elements: str
    default: []
  certificate:
    description:
      - Path on the controller of a certificate of the stolen key. A chain may follow it.
      - The certificate of a key that replaced a banned key is refused. Use O(key_ids) to ban such a key.
    type: path
  host:
    description:
      - Inventory name of a compromised host. All keys that it has proven possession of are banned, its recovery
        requests become void, and it receives no keys until it is O(rebuilt).
    type: str
  rebuilt:
    description: Whether O(host) has been rebuilt and is back in service.
    type: bool
    default: false
  departed_owner:
    description:
      - The key owner or email address of a person who has left, instead of stolen keys. Case is ignored.
      - Their certificates are returned for revocation, and they get no more keys, certificates or deliveries. No key is
        banned, and their archives remain.
    type: str
    version_added: 1.1.0
  returned:
    description: Whether O(departed_owner) has returned, and may get keys again.
    type: bool
    default: false
    version_added: 1.1.0
  unused_certificates:
    description:
      - The SHA-256 fingerprints of certificates that no host uses any longer, instead of stolen keys.
      - They are returned for revocation, and no key is banned. The task fails if one of them may be in use.
    type: list
    elements: str
    default: []
    version_added: 3.0.0
  spared:
    description: Keys that O(host) claimed to have but did not. Every claimed key must be listed here or in O(key_ids).
    type: list
    elements: str
    default: []
  fleet:
    description: The hosts that may have copies of the keys.
    type: list
    elements: str
    default: []
  found:
    description: Maps each host to the result of M(keyops.lifecycle.private_key_info) with a search.
    type: dict
  found_as:
    description:
      - Instead of O(found), the name of the variable in which each host has registered that result.
      - Every host of the inventory that has C(keyops_keys) is then added to O(fleet), so it must have been searched.
    type: str
    version_added: 1.2.0
  revoke_first:
    description: Whether to revoke certificates even if their keys are still in use.
    type: bool
    default: false
  dest:
    description: Path on the controller for the report.
    type: path
  _playbook_step:
    description: Internal. The step of the playbook. Those after V(ban) reuse what it has read of the vault's history.
    type: str
    version_added: 1.6.0
  _within_limit:
    description: Internal. The hosts of O(fleet) that C(--limit) includes.
    type: list
    elements: str
    version_added: 1.4.0
  _just_revoked:
    description: Internal. The result of that name from the task that has written the first report.
    type: list
    elements: str
    version_added: 1.7.0
extends_documentation_fragment:
  - keyops.lifecycle.options.revocations
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.host_retirement
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Ban the key of a certificate
  keyops.lifecycle.key_compromise:
    vault:
      path: /srv/keyops/vault.db
    certificate: /tmp/www.pem
    reason: it was in a public backup
"""

RETURN = r"""
key_ids:
  description: The keys to search for.
  returned: success
  type: list
  elements: str
recoverable:
  description: The keys in RV(key_ids) that the current agents can recover.
  returned: success
  type: list
  elements: str
fleet:
  description: The hosts of O(fleet) that are in service.
  returned: success
  type: list
  elements: str
devices:
  description: By host, the devices of the stolen disk keys. O(found) must have their headers.
  returned: success
  type: dict
  version_added: 1.1.0
volumes:
  description: By host, all devices that have a disk key, to be searched for the stolen ones. Empty if RV(devices) is.
  returned: success
  type: dict
  version_added: 1.2.0
_closing_hosts:
  description: Internal. The hosts of the last play of the playbook C(compromise).
  returned: success
  type: list
  elements: str
  version_added: 1.7.0
_has_crl_files:
  description: Internal. Whether the C(crl_file) of any member must have one of the revocations.
  returned: success
  type: bool
  version_added: 1.7.0
_just_revoked:
  description: Internal. The digests of the certificates whose revocation this task has recorded.
  returned: success
  type: list
  elements: str
  version_added: 1.7.0
_files:
  description: Internal. By host, the files in which the vault expects a stolen key, to be searched too.
  returned: success
  type: dict
  version_added: 1.6.0
affected_hosts:
  description: The hosts in O(found) that have a stolen key, or on which a rotation has replaced one.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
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
revocation_reason:
  description: The reason with which to revoke them.
  returned: success
  type: str
  sample: keyCompromise
  version_added: 1.1.0
left:
  description: The remaining manual steps. Those that can be accepted are reported as problems of the run instead.
  returned: success
  type: list
  elements: str
lines:
  description: The lines of the report. With O(dest), long lists of hosts are shortened here, and complete in the file.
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
    **option_specs.REVOCATIONS,
    "key_ids": {"type": "list", "elements": "str", "default": [], "no_log": False},
    "certificate": {"type": "path"},
    "host": {"type": "str"},
    "rebuilt": {"type": "bool", "default": False},
    "departed_owner": {"type": "str"},
    "returned": {"type": "bool", "default": False},
    "unused_certificates": {"type": "list", "elements": "str", "default": []},
    "spared": {"type": "list", "elements": "str", "default": []},
    "fleet": {"type": "list", "elements": "str", "default": []},
    "found": {"type": "dict"},
    "found_as": {"type": "str"},
    "revoke_first": {"type": "bool", "default": False},
    "dest": {"type": "path"},
    "_playbook_step": {"type": "str"},
    "_within_limit": {"type": "list", "elements": "str"},
    "_just_revoked": {"type": "list", "elements": "str"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
