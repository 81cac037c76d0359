package config

import (
	"os"
	"path/filepath"
	"strings"
)

// EnvImageVolume is the variable in which the container image names its volume. It is no setting.
const EnvImageVolume = EnvPrefix + "IMAGE_VOLUME"

// inImage resolves a relative path in the container image, whose working directory is the volume, as that of Redis'
// image is. A path that begins with an entry of the root folder is taken from the root: so ./data, the default of
// data_dir, is the volume /data and not a folder inside it. Outside the image every path stays as it is.
func inImage(path string, variable func(string) (string, bool)) string {
	if variable == nil || !filepath.IsLocal(path) {
		return path
	}
	volume, _ := variable(EnvImageVolume)
	first, _, _ := strings.Cut(filepath.Clean(path), string(filepath.Separator))
	if volume == "" || first == "." || absolute(".") != volume {
		return path
	}
	root := filepath.Dir(volume)
	if _, err := os.Lstat(filepath.Join(root, first)); err != nil {
		return path
	}
	return filepath.Join(root, path)
}
