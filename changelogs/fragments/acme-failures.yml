---
minor_changes:
  - >-
    A scheduled job waits 1, 2, 4 and then 8 hours before it repeats a failed ACME order or an unanswered query for a renewal window. That never delays a
    banned or overdue key, or a run by hand. The items of ``acme_order`` and ``key_certificate`` have the new option ``urgent``, which skips the wait.
  - If an ACME server asks for an early renewal, the reason has the link to its explanation (``explanationURL``).
bugfixes:
  - >-
    An HTTP 500 with ``Retry-After``, as Let's Encrypt sends it, hid the renewal windows of the host's other certificates. It also prevented the second attempt
    at an order, which does not name the replaced certificate.
  - Links in an ACME server's errors are no longer cut, such as the one that unpauses an account at Let's Encrypt.
  - The expiry of an AppRole secret ID was read as UTC although the vault server reports it in its own time zone, so warnings and renewals were hours off.
