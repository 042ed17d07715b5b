---
minor_changes:
  - people - each file has its chain up to the root. Its page has that root's fingerprint, from ``keyops_trusted_roots`` or the issuer,
    the serial numbers of the certificates to select, and only the steps that apply.
  - people - ``keyops_people_page_text`` replaces the page's steps with your own text.
  - people - after a lost device, the page and the summary say to send colleagues a signed message.
  - people - the profile ``mobile`` gives each key its own file, with one page for all. ``keyops_people_profile`` sets the list's default profile.
bugfixes:
  - key_export, people - only a key's current certificate has its ``localKeyID``, because Apple's importer keeps only the last one that has it.
