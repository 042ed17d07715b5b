---
bugfixes:
  - policy - refusals and findings cite a rule in the section where it was written, such as ``all_usages``.
