"""With this file, the fixture `server` ends after the tests of this folder."""
