#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archive the encryption keys in a directory of PKCS#12 files, for many owners."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_import
short_description: Archive the encryption keys in a directory of PKCS#12 files, for many owners
version_added: 1.0.0
description:
  - Archives every key in the listed files as M(keyops.lifecycle.key_archive) does, with the usage that its certificates
    allow. The certificates in all files of the directory are evidence about every key.
  - Keys that can sign are not archived, and do not fail the task. Keep the old archive for those that also decrypt.
  - Nothing is archived until every listed file opens, or is accepted in C(keyops_audit_accepted).
  - If a key cannot be imported or raises an alarm, the other keys are processed before the task fails.
  - The passwords are read on the host, and never reach the controller. No file in the directory is changed.
  - See the collection's C(docs/how-to/move-in.md).
options:
  path:
    description:
      - The directory on the host. Subdirectories are included.
      - Every PKCS#12 file in it must appear in O(list), because it may prove that a key in another file is a signing
        key.
    type: path
    required: true
  list:
    description:
      - A CSV file on the host with the columns C(file), C(password) and optionally C(owner). The path may be relative
        to O(path).
      - Without an owner, the email address or UPN in the key's certificate is used, in lower case. So is the address in
        C(Name <address>). A key whose owner is a placeholder, such as C(#N/A), is reported and not archived.
    type: path
    required: true
  encoding:
    description:
      - The encoding of a O(list) that is not Unicode, such as V(cp1250), V(cp1252), V(cp850) or V(mac_roman).
      - UTF-8, UTF-16 and UTF-32 need no option. No other encoding is guessed, so a row that cannot be read is reported.
    type: str
    version_added: 2.0.0
  report:
    description: Path of a CSV report on the controller, with one row per key. It is not written in check mode.
    type: path
  vouched_certificates:
    description:
      - The certificates that are ignored as evidence of usage, as in M(keyops.lifecycle.key_archive).
      - An import declares no usage, so other evidence must show that the key only decrypts.
    type: list
    elements: raw
    default: []
    version_added: 1.7.0
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_archive
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Import an old key archive
  keyops.lifecycle.key_import:
    path: /srv/old-archive
    list: /root/passwords.csv
    report: import.csv
    vault: "{{ keyops_vault }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
"""

RETURN = r"""
counts:
  description:
    - The number of keys or files in each state of the report. A key that is in several files counts once.
    - Also C(files) in the list, C(owners) of archived keys, and keys that are C(new) in the vault.
  returned: success, and with the error class C(ImportIncomplete)
  type: dict
  sample:
    {files: 9, owners: 4, new: 6, archived: 6, dual_use: 2, signing: 0, refused: 0, alarm: 0, failed: 1, accepted: 0,
     skipped: 0}
lines:
  description: A human-readable summary that names the first files that need attention.
  returned: success, and with the error class C(ImportIncomplete)
  type: list
  elements: str
report:
  description: The absolute path of the report; null if none was written.
  returned: success, and with the error class C(ImportIncomplete)
  type: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: ImportIncomplete
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.RECOVERY_GROUPS,
    **option_specs.STATE_DIR,
    **option_specs.POLICY,
    **option_specs.VOUCHED_CERTIFICATES,
    "path": {"type": "path", "required": True},
    "list": {"type": "path", "required": True},
    "encoding": {"type": "str"},
    "report": {"type": "path"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_import

    run_module(ARGUMENT_SPEC, key_import.run)


if __name__ == "__main__":
    main()
