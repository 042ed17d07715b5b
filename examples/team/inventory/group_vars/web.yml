---
# With this line, rotate, audit and the recovery playbooks manage the keys in roles/website/defaults/main.yml.
keyops_keys__website: {role: website}

website_key_dir: "{{ key_dir }}"

keyops_issuer:
  pki: {role: tls, vault: "{{ pki_login }}"}
