# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Archive the nonsigning keys of a host
    description:
      - Archives the nonsigning keys in C(keyops_keys), unless their C(archive) is false. Signing keys are skipped.
      - A key that is declared as nonsigning is refused if there is evidence that it signs.
    options:
      keyops_keys:
        description:
          - The host's keys. Each item combines the options of C(keys[]) of the modules private_key, key_archive and csr.
          - C(archive) (default true) controls whether a nonsigning key is archived.
          - C(request) creates a CSR. It takes the options of C(keys[]) of the module csr, except C(key), C(usage) and
            C(passphrase).
          - C(certificate) is the path of the certificate; for the CSR C(mail.csr), the default is C(mail.pem). C(issuer)
            overrides C(keyops_issuer) of the role certify for this key.
        type: list
        elements: dict
        default: []
      keyops_key_owner:
        description: The person or service that the keys belong to. The default is the host's inventory name.
        type: str
      keyops_vault:
        description: The vault, as in the option C(vault) of the modules. Required to archive keys or to generate a signing key.
        type: dict
      keyops_recovery_groups:
        description: The recovery groups, as in the module key_archive. If empty, nothing is archived.
        type: list
        elements: dict
        default: []
      keyops_minimum_threshold:
        description: Recovery groups with a smaller threshold are refused.
        type: int
        default: 2
      keyops_policy:
        description:
          - The policy to enforce, as in the option C(policy) of the modules. It is a dictionary or the name of a built-in
            profile.
          - If unset, no policy is checked.
        type: raw
      keyops_on_refusal:
        description: Whether to V(fail) or V(skip) when a key is not eligible for archiving.
        type: str
        choices: [fail, skip]
        default: fail
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before any change, instead of warnings at the end. Mistakes are unknown
            variables with the prefix C(keyops_), and encryption keys that would not be archived although C(archive) is not false.
        type: bool
        default: false
