# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Have the missing certificates of a host's keys issued
    description:
      - A certificate that is there, valid, and for its key is kept. For another one the controller hands the request to
        the issuer, and puts what comes back beside the key once it is checked (module key_certificate).
      - The roles provision and rotate use it. Keys and requests are there before.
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
      keyops_certify_keys:
        description: The keys whose certificates are looked after, in the form of C(keyops_keys), which is the default.
        type: list
        elements: dict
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
      keyops_vault:
        description: The vault, as in the modules. Needed when anything is archived or a signing key is made.
        type: dict
      keyops_policy:
        description:
          - A policy, as in the option C(policy) of the modules, a dictionary or the name of a built-in profile. What
            breaks one of its rules is refused.
          - Without it, nothing is compared with a policy.
        type: raw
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
