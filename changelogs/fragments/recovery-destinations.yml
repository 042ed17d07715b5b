---
minor_changes:
  - >-
    The playbooks ``request`` and ``restore_host``, and the module ``recovery_request``, warn before any agent is asked if a destination file cannot take
    its key. The playbooks also warn of a key whose archived certificates will not be written.
bugfixes:
  - >-
    ``request`` refuses the path of a PKCS#12 keystore whose item does not declare a keystore. Before, ``recover`` refused that path only after the agents
    had approved.
  - >-
    In ``recover``, ``restore_host`` and ``key_recovery``, a destination that cannot take its key no longer blocks the other keys. The run writes those,
    and then fails and names the key. The approvals remain valid for it.
