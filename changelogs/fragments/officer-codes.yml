---
security_fixes:
  - >-
    keyops-agent - a forged letter about a handover or a lost agent needed only the codes of the agents who would receive the shares.
    At a terminal, the agent must now also type the officer's code, which the playbook ``agents`` prints. Upgrade the controllers before the agents.
    A script that pipes its answers keeps working, with a warning.
  - >-
    recovery_request - a faulty or compromised host could return another request than the ordered one, and the playbooks printed its code.
    The controller now compares its keys, key owner, host, destinations and reason, and fails with ``RequestMismatch`` before it stores the request.
