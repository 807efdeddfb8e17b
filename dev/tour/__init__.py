"""A demonstration of the running counter for newcomers. It runs commands as users do, and shows their output.

The tour is not a test. The test suite and `chaos` check that everything works.
"""
