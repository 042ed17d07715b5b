---
dependencies:
  - role: nginx
