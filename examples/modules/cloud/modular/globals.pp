include ::cloud::globals
