---
website_system_account: nginx
