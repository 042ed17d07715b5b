bugfixes:
  - >-
    agents lookup - a file that was joined from the files of several agents gave only the last agent, without a message. A warning now names the ignored agents.
    The last agent also no longer receives the wrapping certificate or the post-quantum certificate of an ignored agent.
