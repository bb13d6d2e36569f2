"""The installer image: it turns answers and a hardware inventory into a plan, and executes that plan."""
