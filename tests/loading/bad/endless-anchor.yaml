policies: &all [*all]  # ! | an anchor contains itself: remove *all
