# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Make the keys of people match their list."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _people_keys
short_description: "Private: Make the keys of people match their list"
version_added: 1.4.0
description:
  - Only the role P(keyops.lifecycle.people#role) uses this module. Its options and return values may change in any
    release.
  - It returns the work that needs further tasks. The role runs those, and calls it again with their results.
options:
  people:
    description: The variable C(keyops_people).
    type: raw
  columns:
    description: The variable C(keyops_people_columns).
    type: raw
  domains:
    description: The variable C(keyops_people_domains).
    type: raw
  keys:
    description: The variable C(keyops_people_keys).
    type: list
    elements: dict
  issuer:
    description: The variable C(keyops_issuer).
    type: dict
  passwords_to:
    description: The variable C(keyops_people_passwords_to).
    type: str
  plaintext_pages:
    description: The variable C(keyops_people_plaintext_pages).
    type: bool
    default: false
  profile:
    description: The variable C(keyops_people_profile).
    type: raw
  page_text:
    description: The variable C(keyops_people_page_text).
    type: raw
  trusted_roots:
    description: The variable C(keyops_trusted_roots).
    type: raw
  directory:
    description: The variable C(keyops_people_dir).
    type: path
  ahead:
    description: The variable C(keyops_rotate_ahead).
    type: str
    default: 30d
  before:
    description: The variable C(keyops_rotate_before).
    type: str
  keep_valid:
    description: The variable C(keyops_people_keep_valid).
    type: bool
    default: false
  departures:
    description: The variable C(keyops_people_departures).
    type: int
  confirm:
    description: The variable C(keyops_people_confirm).
    type: list
    elements: str
    default: []
  resend:
    description: The variable C(keyops_people_resend).
    type: list
    elements: str
    default: []
  new_device:
    description: The variable C(keyops_people_new_device).
    type: list
    elements: str
    default: []
  add_device:
    description: The variable C(keyops_people_add_device).
    type: list
    elements: str
    default: []
  lost_device:
    description: The variable C(keyops_people_lost_device).
    type: list
    elements: str
    default: []
  reason:
    description: The variable C(keyops_reason).
    type: str
  revoked_by_hand:
    description: The variable C(keyops_revoked_by_hand).
    type: list
    elements: str
    default: []
  obstacle:
    description: Why a variable that only deliveries need could not be evaluated.
    type: str
  previous:
    description: RV(progress) of the run's previous call.
    type: dict
  issuer_problems:
    description: After the errands for certificates, why each key got no certificate.
    type: dict
  history_results:
    description: The results of the requested recoveries.
    type: list
    elements: dict
  revoked:
    description: The results of the requested revocations.
    type: list
    elements: dict
extends_documentation_fragment:
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Provide the keys of people, through the role
  ansible.builtin.include_role:
    name: keyops.lifecycle.people
"""

RETURN = r"""
lines:
  description: The summary.
  returned: success
  type: list
  elements: str
totals:
  description: The numbers of people, and of the files and pages that have not been taken.
  returned: success
  type: dict
progress:
  description: What the run has done so far.
  returned: success
  type: dict
needed_requests:
  description: By history, the key IDs of each recovery request that it needs. The role withdraws the other letters.
  returned: success
  type: dict
assumed_cas:
  description: By key identifier, the expiry of each CA with which the run has planned. Null after an obstacle.
  returned: success
  type: dict
assumed_valid:
  description: The IDs of the keys that count as not revoked, if only a task can ask an issuer about them.
  returned: success
  type: list
  elements: str
ordering_stations:
  description: By a person's ID, the other station to which their order is left.
  returned: success
  type: dict
provisional:
  description: The messages that a CA's answer may outdate. The role reports those of its last call.
  returned: success
  type: list
  elements: dict
problem:
  description: The C(msg) and C(error_class) with which the role fails at its end. Null if nobody has a problem.
  returned: success
  type: dict
awaited:
  description: The numbers of people whose files wait for a CA, and for the agents.
  returned: success
  type: dict
failed_ids:
  description: The IDs of the people who have a problem.
  returned: success
  type: list
  elements: str
requests:
  description: The roots, certificates, revocations and recoveries that the role must obtain before the next call.
  returned: success
  type: dict
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: OptionError
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.RECOVERY_GROUPS,
    **option_specs.STATE_DIR,
    **option_specs.POLICY,
    "people": {"type": "raw"},
    "columns": {"type": "raw"},
    "domains": {"type": "raw"},
    "keys": option_specs.DECLARED_KEYS["keys"],
    "issuer": option_specs.DECLARED_KEYS["issuer"],
    "passwords_to": {"type": "str", "no_log": False},
    "plaintext_pages": {"type": "bool", "default": False},
    "profile": {"type": "raw"},
    "page_text": {"type": "raw"},
    "trusted_roots": {"type": "raw"},
    "directory": {"type": "path"},
    "ahead": option_specs.DECLARED_KEYS["ahead"],
    "before": {"type": "str"},
    "keep_valid": {"type": "bool", "default": False},
    "departures": {"type": "int"},
    "confirm": {"type": "list", "elements": "str", "default": []},
    "resend": {"type": "list", "elements": "str", "default": []},
    "new_device": {"type": "list", "elements": "str", "default": []},
    "add_device": {"type": "list", "elements": "str", "default": []},
    "lost_device": {"type": "list", "elements": "str", "default": []},
    "reason": {"type": "str"},
    "revoked_by_hand": {"type": "list", "elements": "str", "default": []},
    "obstacle": {"type": "str"},
    "previous": {"type": "dict"},
    "issuer_problems": {"type": "dict"},
    "history_results": {"type": "list", "elements": "dict"},
    "revoked": {"type": "list", "elements": "dict"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import _people_keys

    run_module(ARGUMENT_SPEC, _people_keys.run)


if __name__ == "__main__":
    main()
