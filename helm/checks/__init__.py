"""The checks that `helm/check` runs."""
