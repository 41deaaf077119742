"""What each command, page and API route costs: ``python -m tools.benchmarks.questions``.

`catalog` lists the questions and their goals. `estate` and `past` make the cluster and its year of
kills, `asking` measures one question, and `table` prints the results.
"""
