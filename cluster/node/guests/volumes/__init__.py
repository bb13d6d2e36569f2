"""The volumes of guests: allocation, ownership, firmware state and consistent copies."""
