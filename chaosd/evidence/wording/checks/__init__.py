"""The sentences for what each check of a kill saw.

A *check* judges one view of a kill from its stored figures, such as the test requests that chaosd
sent to the workload's Service. Checks answer with numbers and codes. Each has a *wording* class
here, which turns those into clauses such as "9 of 160 test connections failed, over 1.6 s".
Results, the report and the status page quote them. A wording never changes a result.

Read ``base`` first: it has the interface. ``table`` finds the wording of a check, and ``combined``
joins the wordings of one workload. Each other module words one check.
"""
