---
# Each person's card has their entry's name as its label.
people:
  alice: {name: Alice Adams, email: alice@example.com}
  bob: {name: Bob Brown, email: bob@example.com}

# The station works on the card that -e person=NAME selects. Other runs, such as the CI job, need no card and no PIN.
keyops_keys: "{{ card_keys if person is defined else [] }}"
keyops_exports: "{{ card_exports if person is defined else [] }}"
keyops_issuer:
  pki: {role: mail-encryption, vault: "{{ pki_login }}"}

card_module: /usr/lib/x86_64-linux-gnu/opensc-pkcs11.so
card_pin: "{{ lookup('ansible.builtin.env', 'CARD_PIN', default=undef()) }}"
card_owner: "{{ people[person] | default(undef(hint='Add ' ~ person ~ ' to people in inventory/group_vars/stations.yml.')) }}"

card_keys:
  # Generated on the station, archived, imported into the card, and then removed from the station.
  - key: "{{ key_dir }}/{{ person }}-encryption.key"
    key_owner: "{{ card_owner.email }}"
    usage: key_transport
    algorithm: rsa-2048
    request:
      path: "{{ key_dir }}/{{ person }}-encryption.csr"
      subject: {CN: "{{ card_owner.name }}"}
      subject_alt_name: ["email:{{ card_owner.email }}"]
      extended_key_usage: [emailProtection]

  # Generated on the card, and never archived.
  - key: pkcs11:token={{ person }};object=signing?module-path={{ card_module }}
    pin: "{{ card_pin }}"
    key_owner: "{{ card_owner.email }}"
    usage: signature
    algorithm: ec-p256
    request:
      path: "{{ key_dir }}/{{ person }}-signing.csr"
      subject: {CN: "{{ card_owner.name }}"}
      subject_alt_name: ["email:{{ card_owner.email }}"]
      extended_key_usage: [emailProtection]
    issuer:
      pki: {role: mail-signing, vault: "{{ pki_login }}"}

card_exports:
  - dest: pkcs11:token={{ person }};object=encryption?module-path={{ card_module }}
    format: token
    pin: "{{ card_pin }}"
    keys:
      - key: "{{ key_dir }}/{{ person }}-encryption.key"
        certificate: "{{ key_dir }}/{{ person }}-encryption.pem"
