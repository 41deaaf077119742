"""The truth table: chaosd's verdicts against what an independent client saw."""
