---
minor_changes:
  - people - ``examples/people`` is a repository to copy. Its nightly play mails each waiting file and publishes the address book to LDAP,
    and its CA answers OCSP. It was tested with Thunderbird.
