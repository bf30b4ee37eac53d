"""A person who is cut out of their footage, and the background to which they are put back."""
