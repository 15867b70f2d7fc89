"""The libraries below the product."""
