---
minor_changes:
  - An SSH or local host with the controller's version of Python gets the modules as bytecode, which saves it about a third of its CPU time.
  - Without the fact ``service_mgr``, the reloads of a task detect the host's service manager once, instead of once for each query and action.
