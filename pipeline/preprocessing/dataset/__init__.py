"""Step 3: clips and maps -> a checked data set, and what the networks see of it."""
