"""How an edit is read and carried."""
