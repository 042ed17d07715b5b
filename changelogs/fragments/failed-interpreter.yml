---
bugfixes:
  - >-
    all modules - if a host's Python did not start, the error could quote a last line without the cause, such as the advice of pyenv. The error now
    quotes the cause, such as ``command not found``.
