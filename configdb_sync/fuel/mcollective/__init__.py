"""An MCollective client. This package implements only the protocol and knows nothing of Fuel or Hiera (U8, U10)."""
