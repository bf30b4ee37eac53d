"""The application for a street or another place at the size of its footage, with `clips.full_size`.

detail/ has the method. The other files are this application's hooks: see pipeline/applications.py.
"""
