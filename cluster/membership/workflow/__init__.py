"""The workflow runner: steps with a deadline and a rollback, journalled on disk."""
