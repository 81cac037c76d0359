// Package python has no Go code. The folder is the Python package kvstore, and the test here runs its
// tests and mypy with a server built from this tree. Start with kvstore/__init__.py.
package python
