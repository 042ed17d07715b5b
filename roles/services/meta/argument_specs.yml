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
      keyops_rotation_notify:
        description:
          - A file of tasks that tells the services when a key or certificate has changed, as an absolute path on the controller.
            It is included with C(keyops_switched), a list with C(key), C(key_id), C(old_key_id) and C(certificate). A new key with
            its first certificate is left out.
          - With the role rotate, handlers of your own play can listen to C(keyops key rotated) instead.
        type: path
      keyops_state_dir:
        description: Folder on the host for receipts. The default is that of the modules.
        type: path
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before anything changes, instead of warnings at the end. They are
            variables with the prefix C(keyops_) that the collection does not know, and encryption keys that nobody archives
            although C(archive) is not false.
        type: bool
        default: false
