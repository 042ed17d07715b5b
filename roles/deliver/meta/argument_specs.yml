# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Deliver keys to their owners, then remove them from the enrolment station
    description:
      - Exports the keys, then removes them from the host. A nonsigning key is removed only if today's agents can recover it, as
        with C(state=absent) of the module private_key. A key that key_export classified as a signing key is removed once it is on
        its token, even if no usage is stored in the key.
      - The certificates of keys that were generated on the same cards (C(keyops_keys)) are also written to the cards.
    options:
      keyops_exports:
        description: The keys to deliver, as in C(exports) of the module key_export.
        type: list
        elements: dict
        default: []
      __keyops_keys:  # under its own name, Ansible would fail for names that use facts
        aliases: [keyops_keys]
        description: The host's keys. C(docs/reference/keys.md) lists the options of an item.
        type: list
        elements: dict
        default: []
      keyops_issuer:
        description:
          - The issuer for keys that have a C(request). An item of C(keyops_keys) can override it with C(issuer), or disable it
            with C(issuer=false) if you obtain the certificate yourself.
          - Set exactly one of C(acme), C(adcs), C(pki), C(authority), C(tasks) and C(self_signed).
          - C(acme) is an ACME server, as in the option C(acme) of the module acme_order.
          - C(adcs) is Active Directory Certificate Services. It requires C(url) and C(template), and accepts C(ca_cert). It logs in
            with C(username) and C(password), or else with Kerberos.
          - C(pki) is a PKI engine of a vault server. It requires C(role), and accepts C(mount) (default V(pki)), C(days), and
            C(vault) for a server or credential other than C(keyops_vault).
          - C(authority) is a CA whose key is in a file or on a token. It requires C(key) and C(certificate), and accepts the
            other options of the module signed_certificates, except C(requests). C(host) is the inventory host that has the CA's
            key; the default is the controller.
          - C(tasks) is the absolute path of a task file on the controller. It is included for each certificate with
            C(keyops_to_certify), which has the paths C(request) and C(certificate) on the host. To revoke too, give a dictionary
            with that path as C(certify), and as C(revoke) a file that is included on the controller with C(keyops_to_revoke).
          - C(self_signed) has each signing key sign its own certificate. It accepts C(days). Without that, the string
            V(self_signed) suffices.
        type: raw
        default: {}
      keyops_recovery_groups:
        description: The recovery groups, as in the module key_archive. If empty, nothing is archived.
        type: list
        elements: dict
        default: []
        version_added: 1.1.0
      keyops_receipts:
        description: Directory on the station for one receipt per card, which the owner signs. If empty, no receipts are written.
        type: str
        default: ""
      keyops_remove_delivered:
        description: Whether the station's copies of the keys are removed.
        type: bool
        default: true
      keyops_key_owner:
        description: The person or service that the keys belong to. The default is the host's inventory name.
        type: str
      __keyops_vault:  # Ansible would evaluate every login of a variable that is listed under its own name
        aliases: [keyops_vault]
        description: >-
          The vault, as in the option C(vault) of the modules.
          Required to archive or recover keys. Without it, signing keys are not entered in the signing register.
        type: dict
      keyops_policy:
        description:
          - The policy to enforce, as in the option C(policy) of the modules. It is a dictionary or the name of a built-in
            profile.
          - If unset, no policy is checked.
        type: raw
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
