"""A trained model that people can touch: a web page with the model running, and the same page as a folder for any web
server.
"""
