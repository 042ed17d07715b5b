# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Generate keys, archive the nonsigning ones, then obtain certificates
    description:
      - A restriction of the role apply that renews nothing. Its result is also C(keyops_provisioned.by_key).
    options:
      keyops_tokens:
        description:
          - The host's PKCS#11 tokens, as in C(tokens) of the module hsm_token. The role apply initializes missing tokens; the
            role prepare only checks whether the list is empty.
          - C(reinitialize) does not erase a token that holds a key of C(keyops_keys), or one that the vault knows to be in use.
          - Keys on tokens are items of C(keyops_keys) whose C(key) is a C(pkcs11:) URI.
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
      __keyops_disks:  # under its own name, Ansible would evaluate every credential
        aliases: [keyops_disks]
        description: The host's LUKS volumes, as in C(disks) of the module disk_keys. See C(docs/how-to/disks-and-age.md).
        type: list
        elements: dict
        default: []
        version_added: 1.1.0
      keyops_key_owner:
        description: The person or service that the keys belong to. The default is the host's inventory name.
        type: str
      __keyops_vault:  # Ansible would evaluate every login of a variable that is listed under its own name
        aliases: [keyops_vault]
        description: >-
          The vault, as in the option C(vault) of the modules.
          Required to archive or recover keys. Without it, signing keys are not entered in the signing register.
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
      keyops_vouched_certificates:
        description:
          - SHA-256 fingerprints of self-signed certificates without a key usage, whose keys you know never to sign. The
            entry V(encipherOnly) stands for all self-signed certificates of RSA keys with only that key usage.
          - These certificates are ignored as evidence of usage. Use the same list for all hosts, and for the audit.
        type: list
        elements: raw
        default: []
        version_added: 1.7.0
      keyops_on_refusal:
        description: Whether to V(fail) or V(skip) when a key is not eligible for archiving.
        type: str
        choices: [fail, skip]
        default: fail
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_rotate_ahead:
        description:
          - A key is due this long before its certificate or usage period expires, for example V(30d) or V(2mo).
          - It is due no earlier than the last third of that lifetime, or the last half of one under ten days.
        type: str
        default: 30d
        version_added: 1.1.0
      keyops_trusted_roots:
        description:
          - The roots for the items' C(ca_file) and C(crl_file). Each is a certificate file on the controller, PEM text, or a declared
            CA as a dictionary with C(host) and C(certificate).
        type: list
        elements: raw
        version_added: 1.3.0
      keyops_crls:
        description: Files on the controller with the CRLs of CAs that the inventory does not declare, for the items' C(crl_file).
        type: list
        elements: path
        version_added: 1.3.0
      keyops_settling_time:
        description:
          - Seconds after which restarted services must still be running, if their key has no C(verify). The default is 10, and 0
            disables this second check.
        type: float
        version_added: 1.2.0
      keyops_rotation_notify:
        description:
          - Absolute path of a task file on the controller that notifies services when a key or certificate has changed. It is
            included with C(keyops_switched), a list of items with C(key), C(key_id), C(old_key_id) and C(certificate). A new key
            with its first certificate is not listed.
          - With the role apply or rotate, handlers of your own play can listen to C(keyops key rotated) instead.
        type: path
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
