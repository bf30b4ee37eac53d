"""A street or another place at the size of its footage, with `clips.full_size`. detail/ has the method."""
