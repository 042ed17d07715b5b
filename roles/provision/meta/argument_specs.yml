# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Generate keys, archive the nonsigning ones, then obtain certificates
    description:
      - A nonsigning key is generated and archived, and its receipt is stored, before a certificate is issued for it.
    options:
      keyops_tokens:
        description:
          - The host's PKCS#11 tokens, as in C(tokens) of the module hsm_token. The role provision initializes missing tokens; the
            role prepare only checks whether the list is empty.
          - Keys on tokens are items of C(keyops_keys) whose C(key) is a C(pkcs11:) URI.
        type: list
        elements: dict
        default: []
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
      keyops_issuer:
        description:
          - The issuer for keys that have a C(request). An item of C(keyops_keys) can override it with C(issuer), or disable it
            with C(issuer=false). Without an issuer, you obtain the certificates yourself.
          - Set exactly one of C(acme), C(pki), C(authority) and C(tasks).
          - C(acme) is an ACME server, as in the option C(acme) of the module acme_order.
          - C(pki) is a PKI engine of a vault server. It requires C(role), and accepts C(mount) (default V(pki)), C(days), and
            C(vault) for a server or credential other than C(keyops_vault).
          - C(authority) is a CA whose key is in a file or on a token. It requires C(key) and C(certificate), and accepts the
            other options of the module signed_certificates, except C(requests). C(host) is the inventory host that has the CA's
            key; the default is the controller.
          - C(tasks) is the absolute path of a task file on the controller. It is included for each certificate with
            C(keyops_to_certify), like C(keyops_rotation_certify) of the role rotate.
        type: dict
        default: {}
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
      keyops_rotation_notify:
        description:
          - Absolute path of a task file on the controller that notifies services when a key or certificate has changed. It is
            included with C(keyops_switched), a list of items with C(key), C(key_id), C(old_key_id) and C(certificate). A new key
            with its first certificate is not listed.
          - With the role rotate, handlers of your own play can listen to C(keyops key rotated) instead.
        type: path
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before any change, instead of warnings at the end. Mistakes are unknown
            variables with the prefix C(keyops_), and encryption keys that would not be archived although C(archive) is not false.
        type: bool
        default: false
