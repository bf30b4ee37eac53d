"""The pages of `vid2vid play` and `label`, and the server code and scripts that they share with `vid2vid edit`."""
