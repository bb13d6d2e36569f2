"""The code that runs inside the file restore VM. It imports only at the top, and no third-party package."""
