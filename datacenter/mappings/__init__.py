"""The page Resource Mappings."""
