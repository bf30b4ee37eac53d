"""`vid2vid run --trial` and `check --backends`: run stages on a sample, to find faults and estimate costs."""
