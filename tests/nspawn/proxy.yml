---
# What the job proxy changes in inventory.yml. The scenarios start_limit and ignored_reload edit a copy of this file.
all:
  hosts:
    db:
      keyops_state_dir: /var/lib/keyops-proxy
      keyops_rotate_key_ids: []
      keyops_keys:
        - key: /srv/proxy/tls.key
          certificate: /srv/proxy/tls.pem
          purpose: tls_server
          algorithm: ec-p256
          names: [proxy.example.com]
          restart: [proxy]
