"""The replicated store's state machine: events in, effects out. Pure. Start at `replica.py`."""
