"""The stages `methods` and `tables`, which train and evaluate the paper's baselines for `make tables`."""
