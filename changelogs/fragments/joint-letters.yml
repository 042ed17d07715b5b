---
minor_changes:
  - people - an order for several people gives each recovery agent one letter and one code, and the operator one command to repeat.
    Older versions of ``keyops-agent`` answer the single letters, with each printed request ID as the code.
  - keyops-agent - a letter about several people needs one passphrase prompt, and ``--leave-out`` skips a person.
