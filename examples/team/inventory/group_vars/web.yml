---
# The keys are declared in roles/website/defaults/main.yml.
website_key_dir: "{{ key_dir }}"

keyops_issuer:
  pki: {role: tls, vault: "{{ pki_login }}"}
