"""Runs external programs: `blocking` in workers and threads, `aio` and `pool` on the event loop."""
