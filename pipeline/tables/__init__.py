"""The paper's comparison with other methods -> reports/<data set>.tables/. Runs only when asked:
`make tables DATASET=NAME`.
"""
