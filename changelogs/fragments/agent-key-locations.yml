---
minor_changes:
  - >-
    keyops-agent - ``check --key KIND LOCATION`` tests and remembers the file or PKCS#11 URI of a key that is not in the agent's directory. An agent whose
    keys came from other tools, or who named them in ``keyops_agent_encryption_key``, ``keyops_agent_signing_key`` and ``keyops_agent_wrapping_key``, runs
    it once and needs no new keys (``docs/for-agents.md``).
bugfixes:
  - >-
    keyops-agent - ``enrol --key`` remembers a key's location also if the directory already has all certificates. It reported success, and later commands
    did not find the key.
