// Package top is "hyperkv top": it draws the pictures of package watch in a terminal, and has its command line.
//
//	looks, answers, keys, resizes ──► the loop of Run, which owns the screen ──► lines ──► the terminal
//
// The only escape sequences are those of this package: texts of a picture are printable already.
//
// Start with Run in top.go, then screen.go for what keys do, and draw.go for what is seen.
package top
