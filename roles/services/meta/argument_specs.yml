# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Keep copies of certificates current, and reload the services whose key or certificate has changed
    description:
      - It uses C(leaf), C(chain), C(fullchain), C(reload) and C(restart) of the items of C(keyops_keys) (module key_services).
      - The roles provision, rotate and recovery run it. A service that is not running is not started.
    options:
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
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
