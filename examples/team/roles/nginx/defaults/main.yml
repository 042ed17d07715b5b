---
nginx_services: [nginx]
nginx_sites_dir: /etc/nginx/conf.d
