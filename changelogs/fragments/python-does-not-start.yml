---
bugfixes:
  - all modules, prepare - if a host's Python does not start, the message and the summary give its error instead of "No start of json char found".
