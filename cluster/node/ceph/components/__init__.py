"""The guarded, repeatable steps that both the API and the cluster-wide operations use."""
