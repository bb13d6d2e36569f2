"""Rolling updates: the record in the store and its transitions. Pure."""
