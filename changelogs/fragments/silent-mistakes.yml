---
bugfixes:
  - agent_certificates, agent_post_quantum_key - an expired certificate fails the task, and so the playbook ``enrol``, with the steps to renew it.
  - policy - an empty policy file is an error instead of no policy.
  - inventory_check - results of roles such as ``keyops_rotation`` are reported when the inventory, a play or the command line sets them.
