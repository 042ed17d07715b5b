---
bugfixes:
  - people - an order by a leaver's address that is now another person's alias asks for the ID. It used to select that
    other person, whose keys a lost device then banned.
  - people - a lost device also bans and revokes the keys that a merge has brought back.
  - people - a departure names the certificates with the person's address that it has not covered.
  - people - a row that keeps neither an address nor a word of its name causes a warning, and a caution to the agents.
  - people - a certificate that the issuer ``authority`` has revoked leaves the address book, even if a restored vault
    lacks the revocation.
