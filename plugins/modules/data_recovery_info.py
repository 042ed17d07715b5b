#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify sealed directories of recovered data."""

from __future__ import annotations

DOCUMENTATION = r"""
module: data_recovery_info
short_description: Verify sealed directories of recovered data
version_added: 1.0.0
description:
  - Verifies the signed summary of a directory that M(keyops.lifecycle.data_recovery) has sealed, and every file in it.
    It reports every file that was changed, removed or added.
  - The module does not fail when something is wrong. Check RV(results[].sound) and RV(results[].problems).
  - The same can be done with C(openssl) and C(sha256sum) alone.
options:
  folders:
    description: The directories to verify.
    type: list
    elements: dict
    required: true
    suboptions:
      folder:
        description: Absolute path of the directory.
        type: path
        required: true
      signing_certificate:
        description:
          - The certificate of the requester who must have signed the summary, as PEM text or as an absolute path on
            this host. It may have expired since. A signature by any other key is reported as a problem.
          - If omitted, the certificate in the summary is used. In that case, check RV(results[].signed_by), or compare
            RV(results[].summary) with the digest in the event log.
        type: str
extends_documentation_fragment:
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.data_recovery
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Verify the recovered data
  keyops.lifecycle.data_recovery_info:
    folders:
      - folder: /srv/cases/4712
        signing_certificate: /etc/keyops/requester.pem
  register: verified

- name: Fail if anything has changed since it was sealed
  ansible.builtin.assert:
    that: verified.results | map(attribute='sound') is all
"""

RETURN = r"""
results:
  description: >-
    One item per item of O(folders), in the same order. Everything except RV(results[].folder), RV(results[].sealed),
    RV(results[].sound) and RV(results[].problems) is V(null) if there is no valid summary.
  returned: success
  type: list
  elements: dict
  contains:
    folder:
      description: Path of the directory.
      type: str
      returned: success
    sealed:
      description: Whether the directory has a summary. If not, the data recovery did not finish.
      type: bool
      returned: success
    sound:
      description: Whether the summary's signature is valid and no file has changed since sealing.
      type: bool
      returned: success
    problems:
      description: The problems found. If many files are affected, only the first ones are listed.
      type: list
      elements: str
      returned: success
    request_id:
      description: ID of the recovery request that provided the keys. Empty if the keys were already on the host.
      type: str
      returned: success
    request_open:
      description: >-
        Whether that request is still pending on this host. If so, the data recovery was interrupted; run it again.
      type: bool
      returned: success
    key_owner:
      description: The person or service that the keys belong to.
      type: str
      returned: success
    host:
      description: Inventory name of the host where the data was decrypted.
      type: str
      returned: success
    reason:
      description: Why the keys were requested.
      type: str
      returned: success
    created:
      description: When the directory was sealed, UTC.
      type: str
      returned: success
      sample: "2026-01-31T12:00:00Z"
    keys:
      description: >-
        The keys that were used, each with C(key_id), C(record), C(group), C(agents) (the approving agents, as named in
        the record) and C(agent_ids) (in the same order).
      type: list
      elements: dict
      returned: success
    missing:
      description: >-
        The requested keys that were not recovered, each with C(key_id), the error class as C(reason), and C(detail).
      type: list
      elements: dict
      returned: success
    sources:
      description: The sources, with item counts.
      type: list
      elements: dict
      returned: success
    failed:
      description: How many items were not decrypted.
      type: int
      returned: success
    failures:
      description: The first failed items, each with its reason.
      type: list
      elements: dict
      returned: success
    outputs:
      description: Number of files in the directory, excluding the summary and the file list.
      type: int
      returned: success
    inputs:
      description: How many files were read.
      type: int
      returned: success
    signed_by:
      description: Key ID of the certificate that the signature verifies with.
      type: str
      returned: success
    summary:
      description: SHA-256 of the signed summary. The same digest is recorded in the event log.
      type: str
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.STATE_DIR,
    "folders": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "options": {
            "folder": {"type": "path", "required": True},
            "signing_certificate": {"type": "str"},
        },
    },
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import data_recovery_info

    run_module(ARGUMENT_SPEC, data_recovery_info.run)


if __name__ == "__main__":
    main()
