"""Renders a street or another place at the resolution of its footage (`clips.full_size`). The method is in detail/."""
