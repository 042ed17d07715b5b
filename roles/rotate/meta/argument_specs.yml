# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Replace keys by new ones, archived and certified first
    description:
      - Per key that is due, a new key is made, archived and certified beside the old one, takes its place, and the
        services are told. An old key that decrypts stays for reading until its time is over; one that signs is destroyed.
      - A run that is interrupted anywhere is finished by the next one.
      - A key on a card that C(keyops_exports) names gets its new certificate there.
    options:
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
      keyops_exports:
        description: What to hand over, as in C(exports) of the module key_export.
        type: list
        elements: dict
        default: []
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
      keyops_rotate_only:
        description: >-
          Paths of the keys that are looked at, as they stand in C(keyops_keys). Empty means all that lie in files. One that
          no host of the play has is an error.
        type: list
        elements: path
        default: []
      keyops_rotate_key_ids:
        description: Keys that are to be rotated, by key ID, as the option C(key_ids) of the module key_rotation_info.
        type: list
        elements: str
        default: []
      keyops_rotate_before:
        description: >-
          Keys that were made before this moment, which has passed, are to be rotated (UTC, C(YYYY-MM-DDTHH:MM:SSZ)).
        type: str
      keyops_rotate_ahead:
        description: How long before its certificate or its period of use ends a key is due, for example V(30d) or V(2mo).
        type: str
        default: 30d
      keyops_rotate_keep:
        description:
          - How long an old key that decrypts stays on its host after it was replaced, for example V(90d).
          - Without it, the policy's C(recipient_usage_period) decides, and without that it stays.
        type: str
      keyops_rotation_certify:
        description:
          - A file of tasks that has one certificate issued, as an absolute path on the controller. It is included per new
            key with C(keyops_to_certify), which has C(key), C(key_id), C(usage), C(request) and C(certificate), the
            path on the host where the certificate is expected.
          - Without it, keys wait until somebody has put their certificates there.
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
