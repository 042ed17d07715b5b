#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hand over a recovery agent's shares to their successor."""

from __future__ import annotations

DOCUMENTATION = r"""
module: share_handover
short_description: "Internal: Hand over a recovery agent's shares to their successor"
version_added: 1.0.0
description:
  - A departing recovery agent hands over their shares of all archived keys to a successor. The successor can then take
    part in recovering these keys, including those of hosts that no longer exist.
  - Runs on the departing agent's own machine, with C(connection=local); other connections are rejected. Each share is
    decrypted, verified against the key's archive record, and encrypted to the successor. Shares are not combined, so no
    key is revealed.
  - The successor then runs M(keyops.lifecycle.share_takeover), and an administrator runs
    M(keyops.lifecycle.handover_completion). A second run hands over only the missing shares.
  - If some keys cannot be processed, the results for the others are stored, and the task fails with
    C(HandoverIncomplete) and returns RV(results).
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.own_agent
  - keyops.lifecycle.recovery_groups.successor
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.share_takeover
  - module: keyops.lifecycle.handover_completion
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Hand over my shares to my successor
  keyops.lifecycle.share_handover:
    vault:
      path: /srv/keyops/vault.db
    agent: anna
    successor:
      name: berta
      encryption_certificate: "{{ lookup('ansible.builtin.file', 'berta/encryption.pem') }}"
      signing_certificate: "{{ lookup('ansible.builtin.file', 'berta/signing.pem') }}"
    encryption_key: /home/anna/keyops/encryption.key
    signing_key: /home/anna/keyops/signing.key
"""

RETURN = r"""
results:
  description: One item per revision for which a share was handed over, or could not be.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    record:
      description: Revision of the key's archive record.
      type: int
      returned: success
    changed:
      description: Whether a share was handed over, or would be.
      type: bool
      returned: success
    key_owner:
      description: The key owner, according to the archive record.
      type: str
      returned: success
    groups:
      description: Names of the recovery groups whose share was handed over.
      type: list
      elements: str
      returned: success
    problems:
      description: Why other shares were not handed over.
      type: list
      elements: str
      returned: success
successor:
  description: Name of the successor.
  returned: success
  type: str
successor_id:
  description: >-
    The successor's agent ID, which is the key ID of their encryption certificate. Confirm it with the successor.
  returned: success
  type: str
summary:
  description: What was done, one line for each of the first ten keys.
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
    **option_specs.AGENT_KEYS,
    **option_specs.SUCCESSOR,
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import share_handover

    run_module(ARGUMENT_SPEC, share_handover.run)


if __name__ == "__main__":
    main()
