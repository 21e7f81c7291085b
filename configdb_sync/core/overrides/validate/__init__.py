"""Step 2: refuse a mistaken rule, or convert its value to the type that the nodes expect."""
