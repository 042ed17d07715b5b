---
bugfixes:
  - "provision, rotate, recover - a post-quantum or plugin identity at the top of an age file stays in use. No older recipient is announced instead."
  - "recover - an age identity that succeeded the file's first one on another host is added at the top, so that hosts can share it again."
