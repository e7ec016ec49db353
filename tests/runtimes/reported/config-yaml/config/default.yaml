payments:
  retries: 5
