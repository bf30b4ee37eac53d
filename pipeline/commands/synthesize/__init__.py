"""Step 5: maps and a trained generator -> video."""
