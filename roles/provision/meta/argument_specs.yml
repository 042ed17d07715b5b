# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Generate keys, archive the nonsigning ones, then have certificates issued
    description:
      - The order is the point. A nonsigning key is generated, archived, and its receipt kept, before anybody gets a
        certificate for it.
    options:
      keyops_tokens:
        description:
          - The host's PKCS#11 tokens, as in C(tokens) of the module hsm_token. The role provision makes those that are not
            there, and the role prepare looks only whether there are any.
          - Keys on them are items of C(keyops_keys) whose C(key) is a C(pkcs11:) URI.
        type: list
        elements: dict
        default: []
      keyops_keys:
        description:
          - The host's keys. Each item has the members of C(keys[]) of the modules private_key, key_archive and csr,
            all beside each other.
          - C(archive) (default true) says whether a nonsigning key is archived.
          - C(request) makes a certificate request, with the members of C(keys[]) of the module csr but C(key),
            C(usage) and C(passphrase).
          - C(certificate) is the path of its certificate. Without it, that of a request C(mail.csr) is C(mail.pem).
            C(issuer) says who issues it, like C(keyops_issuer) of the role certify.
        type: list
        elements: dict
        default: []
      keyops_issuer:
        description:
          - Who certifies the keys that have a C(request). An item of C(keyops_keys) may have an C(issuer) of its own,
            and with C(issuer=false) it has none. Without an issuer, certificates come by other ways.
          - It has exactly one member, which is C(acme), C(pki), C(authority) or C(tasks).
          - C(acme) is an ACME server, with the members of the option C(acme) of the module acme_order.
          - C(pki) is a PKI engine of a vault server. It has C(role), and may have C(mount) (V(pki) without it),
            C(days), and C(vault), another server or credential than C(keyops_vault).
          - C(authority) is a key in a file or on a token. It has C(key) and C(certificate), and may have
            the other options of the module signed_certificates, except C(requests). C(host)
            names the host of the inventory where they are, which is the controller without it.
          - C(tasks) is a file of tasks, as an absolute path on the controller. It is included per certificate with
            C(keyops_to_certify), as C(keyops_rotation_certify) of the role rotate is.
        type: dict
        default: {}
      keyops_key_owner:
        description: The person or service that the keys belong to. The default is the host's inventory name.
        type: str
      keyops_vault:
        description: The vault, as in the modules. Needed when anything is archived or a signing key is made.
        type: dict
      keyops_recovery_groups:
        description: The recovery groups, as in the module key_archive. Without any, nothing is archived.
        type: list
        elements: dict
        default: []
      keyops_minimum_threshold:
        description: Recovery groups with a smaller threshold are refused.
        type: int
        default: 2
      keyops_policy:
        description:
          - A policy, as in the option C(policy) of the modules, a dictionary or the name of a built-in profile. What
            breaks one of its rules is refused.
          - Without it, nothing is compared with a policy.
        type: raw
      keyops_on_refusal:
        description: What happens when a key may not be archived, V(fail) or V(skip).
        type: str
        choices: [fail, skip]
        default: fail
      keyops_state_dir:
        description: Folder on the host for receipts. The default is that of the modules.
        type: path
      keyops_rotation_notify:
        description:
          - A file of tasks that tells the services when a key or certificate has changed, as an absolute path on the controller.
            It is included with C(keyops_switched), a list with C(key), C(key_id), C(old_key_id) and C(certificate). A new key with
            its first certificate is left out.
          - With the role rotate, handlers of your own play can listen to C(keyops key rotated) instead.
        type: path
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before anything changes, instead of warnings at the end. They are
            variables with the prefix C(keyops_) that the collection does not know, and encryption keys that nobody archives
            although C(archive) is not false.
        type: bool
        default: false
