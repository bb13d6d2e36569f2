"""The code that runs inside the file restore VM. It imports only the standard library, and only at the top."""
