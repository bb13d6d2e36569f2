"""Guest configs in the store, with their IDs and addresses."""
