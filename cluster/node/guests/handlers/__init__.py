"""The handlers of requests about guests."""
