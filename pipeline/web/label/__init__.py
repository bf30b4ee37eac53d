"""A web page on which people name and correct the labels that were found in their footage."""
