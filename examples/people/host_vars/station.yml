---
keyops_people: staff.csv
keyops_people_domains: [example.com]
keyops_people_dir: /srv/people
keyops_people_passwords_to: helpdesk.pem
keyops_trusted_roots: [ca.pem]
keyops_people_keys:
  - purpose: smime_encryption
    issuer:
      pki: {role: mail-encryption, vault: "{{ pki_login }}"}
  - purpose: smime_signing
    issuer:
      pki: {role: mail-signing, vault: "{{ pki_login }}"}

mail_relay: mail.example.com
mail_port: 25
mail_sender: helpdesk@example.com

ldap_url: ldaps://ldap.example.com
ldap_base: ou=people,dc=example,dc=com
ldap_bind_dn: cn=publisher,dc=example,dc=com
ldap_password_file: /etc/keyops/ldap-password
