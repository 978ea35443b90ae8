"""The two drivers of the core, `blocking` and `aio`, and the sockets and threads that they use."""
