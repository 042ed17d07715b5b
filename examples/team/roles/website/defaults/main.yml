---
website_config: /etc/nginx/conf.d/website.conf
