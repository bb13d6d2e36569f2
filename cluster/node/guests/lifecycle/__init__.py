"""Operations that create, change and delete guests, and their recovery after a crash."""
