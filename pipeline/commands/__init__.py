"""Commands that work on files without running a stage. Their options are declared in pipeline/cli/."""
