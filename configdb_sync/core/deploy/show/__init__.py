"""The text that the operator reads: the plan, the progress, the report and the way back."""
