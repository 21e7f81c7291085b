# The site that script/docs builds. The hooks add the navigation, and the pages outside docs/.
site_name: configdb-sync
docs_dir: ../../docs
site_dir: ../../build/site
hooks: [site_hooks.py]
use_directory_urls: false

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  # A master often has no internet access.
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
extra_css: [docs/site.css]

markdown_extensions:
  - pymdownx.highlight:
      # With these, the style sheet can tell a command's lines from those of its output.
      line_spans: __line
      pygments_lang_class: true
  - pymdownx.superfences
  - toc:
      permalink: true
      # These are the anchors that GitHub makes, so a link that works here also works in the repository.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [../..]
          options:
            filters: ["!^_", "!^session$"]
            heading_level: 3
            members_order: source
            separate_signature: true
            show_if_no_docstring: true
            show_root_full_path: false
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
            signature_crossrefs: true
            # The docstrings describe related parameters together, as in "node, role, all_nodes: The scope".
            docstring_options: {warn_unknown_params: false, warn_missing_types: false}
