---
website_name: "{{ inventory_hostname }}.example.com"
website_key: "{{ key_dir }}/tls.key"
website_certificate: "{{ key_dir }}/tls.pem"
website_services: [nginx]

keyops_issuer:
  pki: {role: tls, vault: "{{ pki_login }}"}

# The keys are declared here, because rotate, audit and the recovery playbooks do not see a role's variables.
keyops_keys:
  - key: "{{ website_key }}"
    usage: authentication
    algorithm: ec-p256
    certificate: "{{ website_certificate }}"
    request:
      path: "{{ key_dir }}/tls.csr"
      subject: CN={{ website_name }}
      extended_key_usage: [serverAuth]
    reload: "{{ website_services }}"
    # Once the site is up, let each renewal check what it serves:
    # verify: {port: 443}

  # This key decrypts what customers upload, so it is archived.
  - key: "{{ key_dir }}/uploads.key"
    usage: key_agreement
    algorithm: ec-p256
