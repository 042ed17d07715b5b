---
minor_changes:
  - policy - values are read as in other options, such as ``RSA-3072``, ``key-transport``, ``2 years`` and a single item for a list.
  - policy - ``name`` can be any line of text.
  - policy - a policy is limited to 10,000 values, 1,000,000 characters and 20 levels of nesting, counting each use of a YAML alias.
