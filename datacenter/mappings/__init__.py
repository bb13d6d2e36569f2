"""The page Mappings."""
