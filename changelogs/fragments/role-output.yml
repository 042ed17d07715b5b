---
minor_changes:
  - >-
    apply, provision, rotate - In your own play, the roles print one line for each key that has changed or needs attention, also for a stopped service.
    A call shows three tasks if it has nothing to do, and six for a renewal by a CA on another host.
  - >-
    apply, provision, rotate - An idle host costs the controller one of Ansible's workers, and a host with new or due keys three.
  - >-
    apply, provision, rotate - The roles' first task validates their variables and checks the inventory. Its errors show no value. Without
    ``keyops_strict``, the messages about the inventory follow the recap.
