"""Read, write and query Hiera data the way Ruby does. This package uses no network and no database."""
