"""The consequences of a change that has not been made, for the dialogs of the web UI."""
