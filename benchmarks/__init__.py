"""Speed and memory benchmarks. Run them with ``script/bench``."""
