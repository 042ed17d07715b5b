---
breaking_changes:
  - >-
    A renewal by the roles ``apply`` and ``rotate`` runs the play's pending handlers only if one of the play's handlers listens to
    ``keyops key rotated``. Without one, your handlers run in the same order on the day of a renewal as on any other day. If the tasks of
    ``keyops_rotation_notify`` notify a handler that reloads a service, end them with ``ansible.builtin.meta: flush_handlers``.
