---
minor_changes:
  - policy - the JSON Schema for editors is now at ``plugins/plugin_utils/_policy/policy.schema.json``. Update ``$schema`` comments.
