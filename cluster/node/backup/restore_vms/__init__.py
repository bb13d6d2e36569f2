"""The daemon's side of the file restore VMs (`cluster/backup/restore_vm/`)."""
