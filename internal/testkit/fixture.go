package testkit

import (
	"archive/zip"
	"os"
	"testing"
)

// Unzip copies the files of a zip archive into a folder, and returns that folder.
func Unzip(t testing.TB, archive, dir string) string {
	t.Helper()
	files, err := zip.OpenReader(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}
