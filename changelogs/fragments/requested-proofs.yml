---
minor_changes:
  - >-
    agents playbook - ``keyops_proof_sample`` asks every agent for a new proof now, for that number of shares or for ``all``. The module ``recovery_agents``
    has the option ``proof_sample``. The agents need ``keyops-agent`` 2.0.0 for these letters.
