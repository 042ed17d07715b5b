# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Give the people of a list their keys, and keep them current
    version_added: 1.4.0
    description:
      - For each person who needs them, keys are generated on the host, archived if they decrypt, and certified. They leave it in one
        PKCS#12 file, whose password is on a page for the help desk. A departure ends all the person's keys.
      - One person's problem fails the host after the other people. The next run completes an interrupted one.
      - Orders for named people require C(keyops_reason). Those for a device also require the duty restorer.
    options:
      keyops_people:
        description:
          - The path of a CSV file on the controller, or a list of dictionaries.
          - The columns are C(id), C(name) and C(email), and optionally C(left), C(former_owners) and C(profile).
        type: raw
        required: true
      keyops_people_columns:
        description:
          - For each column, its header in the file or its key in the dictionaries. C(name) and C(email) may have a list of them.
          - The columns C(enabled), C(disabled) and C(upn) are read only if they are mapped.
          - C(date_order) is C(day_first) or C(month_first), for the dates in C(left) that end with the year.
          - C(encoding) is that of a file which is not Unicode, such as C(cp1250), C(cp1252), C(cp850) or C(mac_roman).
        type: dict
        default: {}
        version_added: 1.5.0
      keyops_people_domains:
        description: The firm's mail domains. If set, other addresses are left out, and so is a row that has none in them, unless it is a departure.
        type: list
        elements: str
        version_added: 1.6.0
      keyops_people_keys:
        description: The keys of each person. An entry takes those options of C(keyops_keys) that describe a key and its certificate.
        type: list
        elements: dict
        default: [{purpose: smime_encryption}]
      keyops_people_passwords_to:
        description: The help desk's encryption certificate, as a path on the controller or as PEM text. The pages are encrypted to it.
        type: str
      keyops_people_plaintext_pages:
        description: Whether to write the pages, with their passwords, unencrypted. It replaces C(keyops_people_passwords_to).
        type: bool
        default: false
      keyops_people_profile:
        description: >-
          The profile of the rows that name none: C(windows), which is the default, C(modern), C(legacy), or C(mobile) with a file for each key.
        type: str
        version_added: 1.5.0
      keyops_people_page_text:
        description: Your own text in place of the steps on each page, for your language and help desk.
        type: str
        version_added: 1.5.0
      keyops_people_dir:
        description: >-
          Directory on the host for C(files), C(pages) and C(certificates). The default is C(people) in the state directory.
        type: path
      keyops_people_keep_valid:
        description: Whether a valid archived key of the person's ID, or of a former owner, counts as current.
        type: bool
        default: false
      keyops_people_departures:
        description: Confirms exactly this many departures. Required for more than ten that are also over a tenth of the list.
        type: int
      keyops_people_confirm:
        description: >-
          IDs whose rows are right, although they have other people's addresses or contradict another station. It also revokes their client certificates
          with a former UPN. Give it for one run.
        type: list
        elements: str
        version_added: 1.5.0
      keyops_people_resend:
        description: IDs or addresses of people whose file or password never arrived. They get new keys.
        type: list
        elements: str
        default: []
      keyops_people_new_device:
        description: IDs or addresses of people who get new keys and, after a quorum's approval, all their decryption keys.
        type: list
        elements: str
        default: []
      keyops_people_add_device:
        description: IDs or addresses of people with a further device. It gets signing keys and, after a quorum's approval, all their decryption keys.
        type: list
        elements: str
        default: []
        version_added: 1.5.0
      keyops_people_lost_device:
        description: Like C(keyops_people_new_device), but all earlier keys are also banned and revoked.
        type: list
        elements: str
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
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_rotate_before:
        description:
          - Rotate keys that were generated before this time (UTC, C(YYYY-MM-DDTHH:MM:SSZ)). It must be in the past.
          - The role people replaces only those whose certificates are from a former CA.
        type: str
      keyops_rotate_ahead:
        description:
          - A key is due this long before its certificate or usage period expires, for example V(30d) or V(2mo).
          - It is due no earlier than the last third of that lifetime, or the last half of one under ten days.
        type: str
        default: 30d
      keyops_requester_key:
        description: Path of the requester's signing key on the host. It signs the recovery request and the summary.
        type: str
      keyops_requester_certificate:
        description: The requester's certificate, as PEM text or as an absolute path on the host.
        type: str
      keyops_requester_passphrase:
        description: Passphrase of C(keyops_requester_key).
        type: str
        no_log: true
      keyops_requester_pin:
        description: User PIN of the token that C(keyops_requester_key) is on.
        type: str
        no_log: true
      keyops_letters_dir:
        description: Directory on the controller for letters and replies. The default is C(letters) next to a SQLite vault.
        type: str
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
