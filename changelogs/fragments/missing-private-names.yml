---
minor_changes:
  - >-
    all modules - if a future release of ansible-core lacks an internal function that the collection uses, only the task that needs it fails, with
    ``AnsibleNotKnown`` and the name of the function. Where the task can do without it and secrets stay protected, the task continues.
