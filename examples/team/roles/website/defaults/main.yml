---
website_config: /etc/nginx/conf.d/website.conf
website_name: "{{ inventory_hostname }}.example.com"
website_key_dir: /etc/keyops
website_key: "{{ website_key_dir }}/tls.key"
website_certificate: "{{ website_key_dir }}/tls.pem"
website_services: [nginx]

website_keyops_keys:
  - key: "{{ website_key }}"
    usage: authentication
    algorithm: ec-p256
    certificate: "{{ website_certificate }}"
    request:
      path: "{{ website_key_dir }}/tls.csr"
      subject: CN={{ website_name }}
      extended_key_usage: [serverAuth]
    reload: "{{ website_services }}"
    # Once the site is up, let each renewal check what it serves:
    # verify: {port: 443}

  # This key decrypts what customers upload, so it is archived.
  - key: "{{ website_key_dir }}/uploads.key"
    usage: key_agreement
    algorithm: ec-p256

  # The application writes a new key for its exports every month. The nightly job archives each.
  - key: "{{ website_key_dir }}/exports"
    match: export-*.pem
    usage: key_transport
    accept_declared_usage: true
