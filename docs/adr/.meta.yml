# These pages are for contributors. In the search, they would crowd out the guides.
search: {exclude: true}
