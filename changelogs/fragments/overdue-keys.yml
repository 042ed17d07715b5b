---
breaking_changes:
  - >-
    A run fails at its end if it leaves a key overdue (``renewal-overdue``), so the failure hook runs before the certificate expires. Examples are a
    successor that waits for a manual CA, a CA that expires, a key past an enforced cryptoperiod, and ``provision`` without ``rotate``. Follow the printed
    remedy. If your CA is slow, increase ``keyops_rotate_ahead``.
  - >-
    A key or volume without an item fails the run once it is overdue, lost or unrecoverable, so an item that was deleted by mistake is noticed in time.
    For each key whose item you have deleted on purpose, run ``apply`` once with ``state: unmanaged``. Schedule the plays that declare your other keys.
  - >-
    A run fails at its end for a key that needs a person although it is not due, where it only warned. That is a key whose archive cannot be recovered,
    whose certificate is lost, whose requested renewal is impossible, or whose supplied certificate is unusable; a decryption key of a cloned host; a
    CA's former key that is hidden in ``rotation_dir``; and a part of a service that no reload reaches. Follow the printed remedy, or accept the problem.
minor_changes:
  - "``state: unmanaged`` in an item of ``keyops_keys`` ends the management of its key, and keeps the key's files and its archive."
  - status - it names a key whose new certificate the last run has refused.
