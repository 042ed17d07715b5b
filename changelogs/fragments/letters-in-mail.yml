---
minor_changes:
  - keyops-agent - the list of letters on a vault server shows who asks for what and why, and how similar letters differ.
bugfixes:
  - keyops-agent, recovery_agents - a letter or reply in a saved mail is read from any intact part, including HTML and forwarded mails.
  - recovery_agents - a mail with more than 24 levels of nesting is named, and no longer stops the processing of other replies.
  - recovery_agents - a reply in an attachment is no longer overlooked if the mail's text quotes another reply.
  - keyops-agent - Intel Macs install cryptography 48, the last release with wheels for them.
  - keyops-agent - on Windows, it says that it needs WSL instead of printing a traceback.
  - keyops-agent - input that is not valid text is asked for again, and a new passphrase may not contain NUL.
