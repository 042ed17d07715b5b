---
minor_changes:
  - A host derives the key of an encrypted key file once in a call, instead of once for each read of the file.
  - The time to replace or inspect the key files of one directory grows with their number, instead of with its square.
  - A rotation on a token that can copy objects no longer reads all of the token's objects again for each key.
