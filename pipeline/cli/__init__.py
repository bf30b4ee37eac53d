"""The command `vid2vid`: a file for each group of commands in `--help`, with their options.

main.py parses the command line. A command imports the code that does its work only when it runs.
"""
