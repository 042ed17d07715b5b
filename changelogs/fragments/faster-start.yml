---
minor_changes:
  - >-
    all playbooks and roles - a run costs the controller less CPU time at its start. Python collects garbage less often once the collection is loaded, and a
    task that packs several modules examines each of their files once.
