"""The throwaway VM that reads the file systems in a VM's backup. docs/decisions/backup.md explains the design."""
