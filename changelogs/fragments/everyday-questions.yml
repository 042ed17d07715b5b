---
minor_changes:
  - documentation - the page "Everyday questions" shows how to list keys, archives and recoveries, and how to stop using the collection and keep the keys.
    The pages for a lost key, a stolen key and a restored vault are numbered steps.
