"""The declaration of each file in the store (`catalog.py`), and the logic that it drives. Pure."""
