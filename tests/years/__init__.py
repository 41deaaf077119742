"""Random years in virtual time: complete daemons, every kind of fault, and their effects."""
