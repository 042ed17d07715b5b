---
# The play must pass the site's DNS name as the parameter website_name.
website_config: "{{ nginx_sites_dir }}/website.conf"
website_account: "{{ website_system_account }}"
website_algorithm: ec-p256
website_key_dir: /etc/keyops
website_key: "{{ website_key_dir }}/tls.key"
website_certificate: "{{ website_key_dir }}/tls.pem"
website_verify: {port: 443}  # the first run only warns, because the site is configured after its keys

website_keyops_keys:
  - key: "{{ website_key }}"
    usage: authentication
    algorithm: "{{ website_algorithm }}"
    certificate: "{{ website_certificate }}"
    request:
      path: "{{ website_key_dir }}/tls.csr"
      subject: CN={{ website_name }}
      extended_key_usage: [serverAuth]
    reload: "{{ nginx_services }}"
    verify: "{{ website_verify }}"

  # The application decrypts what customers upload with this key, so the key is archived.
  - key: "{{ website_key_dir }}/uploads.key"
    usage: key_agreement
    algorithm: ec-p256
    owner: "{{ website_account }}"

  # The application writes a new key for its exports every month. The nightly job archives each.
  - key: "{{ website_key_dir }}/exports"
    match: export-*.pem
    usage: key_transport
    accept_declared_usage: true
