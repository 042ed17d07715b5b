---
breaking_changes:
  - >-
    A CA signs no first CRL while a file in the directory of its certificate may be an earlier CRL of it, but is damaged or unreadable
    (``unread-earlier-crl``). Its first CRL lacked those revocations, with a warning. Replace the file with an intact copy, or move it away.
