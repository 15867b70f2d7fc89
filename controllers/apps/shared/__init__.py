"""Code shared by the endpoint controller and its sources."""
