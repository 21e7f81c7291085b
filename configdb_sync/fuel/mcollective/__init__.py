"""An MCollective client. This package implements only the protocol and is independent of Fuel and Hiera."""
