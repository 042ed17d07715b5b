---
minor_changes:
  - >-
    all modules - a future release of ansible-core may lack an internal function that the collection uses. Only a task that needs the function then fails,
    with ``AnsibleNotKnown`` and the function's name. A task continues if it can work and protect its secrets without the function.
