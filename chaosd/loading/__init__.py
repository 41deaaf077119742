"""Read a configuration file and its environment variables, and validate them.

Read ``load`` first. Validation needs the kinds of victims, so this package is above
``chaosd.victims``. The model, ``chaosd.config``, is below it.
"""
