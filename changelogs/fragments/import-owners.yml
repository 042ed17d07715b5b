---
breaking_changes:
  - >-
    key_import, import_keys - nothing is archived if two owners differ only in case, or if the list has an unknown
    column but no column ``owner``, because a key would stay under the wrong owner. Give each owner one spelling, and
    rename that column or add an empty column ``owner``.
