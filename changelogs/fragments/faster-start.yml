---
minor_changes:
  - all modules and roles - a run starts faster. The controller keeps the collection's bytecode in ``__pycache__``, and ansible-core 2.19 to 2.22 pack
    modules without parsing their files. The page on AWX shows how to compile a read-only installation beforehand. Run
    ``ansible-galaxy collection verify`` before the first play, because it reports those directories.
  - rotate - a host with nothing to do takes two or three tasks instead of four.
