#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report which archived keys of a host are lost."""

from __future__ import annotations

DOCUMENTATION = r"""
module: lost_key_info
short_description: Report which archived keys of a host are lost
version_added: 1.0.0
description:
  - The O(vault) records which archived key belongs at which location on a host. This module checks that each location
    holds its key, and that the key is intact.
  - Use it to find out which keys a rebuilt host needs. The playbooks C(keyops.lifecycle.request) and
    C(keyops.lifecycle.restore_host) request the keys that it reports as lost.
options:
  former_host:
    description: A previous inventory name of this host. Keys archived under that name are treated as keys of this host.
    type: str
  key_owner:
    description: >-
      Used to infer the former name of a host that the vault does not know. That is the host which archived keys of this
      owner, has one of the paths in O(keys) or O(places), and is no longer in the inventory.
    type: str
  places:
    description: >-
      Check only these key references. By default, every location on the host with an archived key is checked.
    type: list
    elements: str
  keys:
    description: >-
      The keys that are expected on the host, with their passphrases and PINs, if any. The filter
      P(keyops.lifecycle.key_options#filter) builds this list from C(keyops_keys).
    type: list
    elements: dict
    default: []
    suboptions:
      key:
        description: Key reference, a path or a C(pkcs11:) URI.
        type: str
        required: true
      passphrase:
        description: Passphrase of a key file.
        type: str
      pin:
        description: User PIN of the token. It is tried once.
        type: str
      key_owner:
        description: The owner of this key, instead of O(key_owner).
        type: str
        version_added: 1.1.0
      format:
        description: With O(keys[].match), a key that was archived from a matching PKCS#12 file is also expected there.
        type: str
        choices: [age, der, combined, pkcs12]
        version_added: 1.7.0
      match:
        description:
          - A shell pattern, with which O(keys[].key) is a directory whose keys an application generates and prunes.
          - A missing match counts as lost only if O(places) names it, or if none of the archived matches is left.
        type: str
        version_added: 1.6.0
  selection:
    description:
      - Also return RV(requests_to_create). They cover the lost keys, unless other keys are selected here. With
        O(places), they cover both.
      - If they do not cover the lost keys, the host is not contacted, and only RV(requests_to_create) and
        RV(request_problem) are returned.
    type: dict
    version_added: 1.2.0
    suboptions:
      key_ids:
        description: Archived keys of O(key_owner), without a destination.
        type: list
        elements: str
        default: []
      keys:
        description: Archived keys of O(key_owner), as for M(keyops.lifecycle.recovery_request).
        type: list
        elements: dict
        suboptions:
          key_id:
            description: The key ID.
            type: str
            required: true
          key:
            description: The destination of the key.
            type: str
          pin:
            description: User PIN of the destination's token. It is not returned.
            type: str
          extractable:
            description: Ignored, so that the items of M(keyops.lifecycle.recovery_request) are accepted.
            type: bool
            default: false
            version_added: 1.2.0
          through_memory:
            description: Ignored, so that the items of M(keyops.lifecycle.recovery_request) are accepted.
            type: bool
            default: false
            version_added: 1.3.0
      all:
        description: Every key of O(key_owner).
        type: bool
        default: false
      email:
        description: Every key of O(key_owner) that is certified for this address.
        type: str
      disk:
        description: The disk key of this volume.
        type: str
      destination:
        description: The destination of the disk key.
        type: str
      skip_requested:
        description: Whether to leave out the lost keys that an open request covers.
        type: bool
        default: false
extends_documentation_fragment:
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_archive_info
  - module: keyops.lifecycle.recovery_request
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check which keys the host has lost
  keyops.lifecycle.lost_key_info:
    vault:
      path: /srv/keyops/vault.db
  register: known

- name: Show their locations
  ansible.builtin.debug:
    msg: "{{ known.results | selectattr('state', 'eq', 'lost') | map(attribute='key') }}"
"""

RETURN = r"""
results:
  description: One item per key location.
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: The key reference.
      type: str
      returned: always
    state:
      description:
        - V(sound) if the archived key is present and intact. V(lost) if there is no key.
        - V(other) if a different key is present. V(unreadable) if the file or object cannot be read as an intact key.
        - A token that no location in O(keys) or O(places) names is not inspected, and its keys are V(unreadable).
        - V(unsupported) if a key is present, and the host's cryptography is too old for it or refuses it in FIPS mode.
        - V(unknown) if the vault has no key that this host archived from this location.
      type: str
      returned: always
      sample: lost
    named:
      description: >-
        Whether the location is listed in O(places) or O(keys). Do not write a key to a location that only the vault
        names.
      type: bool
      returned: always
    text:
      description: A sentence that describes the state and the remedy.
      type: str
      returned: always
    problem:
      description: Why it is unreadable, or V(null).
      type: str
      returned: always
    key_id:
      description: The key ID of the archived key that belongs there. V(null) with RV(results[].state=unknown).
      type: str
      returned: always
    key_owner:
      description: The person or service that the archived key belongs to.
      type: str
      returned: always
    usage:
      description: The usage of the archived key.
      type: str
      returned: always
      sample: key_transport
    algorithm:
      description: The archived key's algorithm.
      type: str
      returned: always
      sample: rsa-3072
    first_archived:
      description: When the key was first archived (UTC). It was generated before that time.
      type: str
      returned: always
      sample: "2026-01-31T12:00:00Z"
    last_archived:
      description: When the key was last archived (UTC).
      type: str
      returned: always
      sample: "2026-01-31T12:00:00Z"
    certificates:
      description: The key's certificates, newest first, each with C(subject) and C(not_after).
      type: list
      elements: dict
      returned: always
    earlier:
      description: >-
        IDs of other keys that this host archived from this location, most recent first. Only for O(places) where no
        archived key is lost.
      type: list
      elements: str
      returned: always
unknown_host:
  description: A message if no key was ever archived from this host. Otherwise, and with O(places), V(null).
  returned: success
  type: str
omitted_disks:
  description: A message for each of the host's volumes that has a disk key, which is never lost. Empty with O(places).
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
open_requests:
  description: The unexpired recovery requests of this host, each with C(request_id), C(key_ids) and C(expires).
  returned: success
  type: list
  elements: dict
lost:
  description: >-
    The items of RV(results) that are lost and named, and can therefore be requested. Each also has C(request_owner),
    the owner to name in its request, and C(request_id), the open request that covers it or V(null).
  returned: success
  type: list
  elements: dict
  version_added: 1.1.0
open_request_ids:
  description: >-
    For each owner in RV(lost), the last of RV(open_requests) that covers all their lost keys and only keys of
    RV(results). A request does not count if the vault lacks or refuses it, or if another key now belongs at one of
    its destinations.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
open_request_problem:
  description: A message unless RV(open_requests) has exactly one item. Otherwise V(null).
  returned: success
  type: str
  version_added: 1.2.0
request_problem:
  description: A message if no key is lost, or if one of O(places) has no lost key. Otherwise V(null).
  returned: success
  type: str
  version_added: 1.1.0
restore_problem:
  description: >-
    A message if another file is in the place of an archived key, or if a lost key has no item and no known play.
    Also if a key may be missing from a token that only your own play can open. Otherwise V(null).
  returned: success
  type: str
  version_added: 1.1.0
requests_to_create:
  description: >-
    For each recovery request that O(selection) needs, those options of M(keyops.lifecycle.recovery_request) that select
    its keys, without PINs.
  returned: with O(selection)
  type: list
  elements: dict
  version_added: 1.2.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: WrongPin
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.STATE_DIR,
    "former_host": {"type": "str"},
    "key_owner": {"type": "str", "no_log": False},
    "places": {"type": "list", "elements": "str"},
    **option_specs.LOST_KEY_INFO_KEYS,
    "selection": {
        "type": "dict",
        "options": {
            **option_specs.RECOVERY_REQUEST_KEYS,
            "key_ids": {"type": "list", "elements": "str", "default": [], "no_log": False},
            "all": {"type": "bool", "default": False},
            "email": {"type": "str"},
            "disk": {"type": "str"},
            "destination": {"type": "str"},
            "skip_requested": {"type": "bool", "default": False},
        },
    },
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import lost_key_info

    run_module(ARGUMENT_SPEC, lost_key_info.run)


if __name__ == "__main__":
    main()
