"""Step 7: shows results as web pages in reports/. The commands `score`, `grid` and `study` are here, too."""
