---
breaking_changes:
  - >-
    The plugins that ``docs/reference/playbooks.md`` lists as internal may change in any release, so that they need only
    what the roles and playbooks use. Call those instead. This release removes the options ``hosts``, ``pattern``,
    ``runs_on`` and ``variables`` of ``inventory_check``, the option ``notified`` of ``key_services``, the return value
    ``left_out`` of ``deposit_verification``, and the argument ``key_ids`` of the filter ``retired_keys``.
