---
all:
  hosts:
    web:
      ansible_connection: local
      ansible_python_interpreter: /usr/bin/python3
      ansible_pipelining: true
      keyops_strict: true
      keyops_issuer:
        authority:
          key: /srv/ca/ca.key
          certificate: /srv/ca/ca.pem
          days: 47
      keyops_keys:
        - key: /etc/nginx/tls/www.key
          usage: authentication
          algorithm: ec-p256
          certificate: /etc/nginx/tls/www.pem
          request:
            path: /etc/nginx/tls/www.csr
            subject: CN=www.example.com
            subject_alt_name: ["DNS:www.example.com"]
            extended_key_usage: [serverAuth]
          restart: [nginx]
          verify:
            port: 443
