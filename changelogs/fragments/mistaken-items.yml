---
bugfixes:
  - >-
    keyops_keys - a mistake in an item, such as a misspelt option, stops only that item. ``apply``, ``provision``, ``rotate``, ``archive``, ``audit``,
    ``request`` and ``recover`` handle the host's other keys, and then fail for the item.
  - >-
    compromise - a mistake in one item no longer makes the host count as unreachable. The playbook used to revoke the certificate that was in use, and
    to leave the stolen key in place.
