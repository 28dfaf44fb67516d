"""Records which server or node owns the data of each volume, and which nodes have agents."""
