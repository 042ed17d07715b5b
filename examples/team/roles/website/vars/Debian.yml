---
website_system_account: www-data
