package frail

import "hyperkv/persist/disk"

// Map implements disk.MappableFile. As with any write, each sector survives a Crash or not by itself.
func (f *file) Map(int) (disk.Mapping, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if err := f.begin("map"); err != nil {
		return nil, err
	}
	return mapping{f}, nil
}

// MapsReliably implements disk.MappableFile.
func (f *file) MapsReliably() bool { return true }

type mapping struct{ f *file }

func (m mapping) WriteAt(p []byte, at int64) (int, error) { return m.f.write("store", p, at) }

func (m mapping) Close() error { return nil }
