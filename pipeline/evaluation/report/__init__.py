"""The HTML pages in reports/, and the templates that they share. Begin with report.py."""
