---
bugfixes:
  - all modules, prepare - if a host's Python does not start, the message and the summary give its last error line instead of "No start of json char found".
